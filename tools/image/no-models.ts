/**
 * Replaces client-node's generated API clients. Its kubeconfig creates them only on request, and its port forwarding needs them only for
 * Services and Deployments. lockwarden forwards to pods.
 */
function absent(): never {
  throw new Error('the generated API clients are not part of this program');
}

export {
  absent as AppsV1Api,
  absent as CoreV1Api,
  absent as createConfiguration,
  absent as ServerConfiguration,
};
