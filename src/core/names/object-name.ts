/** What Kubernetes allows in the name of an object. */

/** LIMIT: the longest object name that the API server accepts. */
export const objectNameLengthMax = 253;

export function isNamespaceName(text: string): boolean {
  return /^[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?$/.test(text);
}
