/**
 * Replaces client-node's auth providers for OIDC, Azure and Google, and their libraries. It never sees such a user:
 * src/kube-client/login/oidc.ts logs in the first, and kubeconfig.ts refuses the others.
 */
class Absent {
  isAuthProvider(): boolean {
    return false;
  }
}

export { Absent as OpenIDConnectAuth, Absent as AzureAuth, Absent as GoogleCloudPlatformAuth };
