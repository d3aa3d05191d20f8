/**
 * Annotations that stop Argo CD, Flux and Helm from deleting an object when lockwarden is uninstalled. The CRDs need them, because deleting
 * a CRD deletes all policies. So do the no-op admission policies that keep the API server's watch of Leases running
 * (src/webhook/registration/anchors.ts).
 *
 * SOURCE: https://argo-cd.readthedocs.io/en/stable/user-guide/sync-options/#no-prune-resources
 * SOURCE: https://fluxcd.io/flux/components/kustomize/kustomizations/#prune
 * SOURCE: https://helm.sh/docs/howto/charts_tips_and_tricks/#tell-helm-not-to-uninstall-a-resource
 */
export const keepAnnotations = {
  'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false',
  'helm.sh/resource-policy': 'keep',
  'kustomize.toolkit.fluxcd.io/prune': 'disabled',
};
