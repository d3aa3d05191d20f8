/**
 * Replaces undici, which takes 20 MiB when it is loaded. client-node needs it only for its own requests. lockwarden takes credentials
 * and agents from client-node, but sends requests itself (src/kube-client/client.ts).
 */
function absent(): never {
  throw new Error('undici is not part of this program');
}

export { absent as fetch, absent as Agent, absent as ProxyAgent };
