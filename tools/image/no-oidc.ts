/** Replaces client-node's OIDC provider and its libraries. It never sees such a user, because src/kube-client/login/oidc.ts logs in instead. */
export class OpenIDConnectAuth {
  isAuthProvider(): boolean {
    return false;
  }
}
