/** Replaces client-node's auth provider for OIDC, and its libraries. It never sees such a user, whom src/kube-client/login/oidc.ts logs in. */
export class OpenIDConnectAuth {
  isAuthProvider(): boolean {
    return false;
  }
}
