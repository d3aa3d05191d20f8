/**
 * Annotations for objects that must outlive an installation: CRDs, whose deletion takes all policies with it, and the anchors.
 *
 * SOURCE: https://argo-cd.readthedocs.io/en/stable/user-guide/sync-options/#no-prune-resources
 * SOURCE: https://fluxcd.io/flux/components/kustomize/kustomizations/#prune
 * SOURCE: https://helm.sh/docs/howto/charts_tips_and_tricks/#tell-helm-not-to-uninstall-a-resource
 */
export const keepOnUninstallAnnotations = {
  'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false',
  'helm.sh/resource-policy': 'keep',
  'kustomize.toolkit.fluxcd.io/prune': 'disabled',
};
