/** Replaces client-node's YAML parser. lockwarden reads the kubeconfig itself, and hands it over as JSON. */
export function load(text: string): unknown {
  return JSON.parse(text);
}
