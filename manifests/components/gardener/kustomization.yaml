# Gardener does not hibernate a cluster with a webhook for Leases that fails closed, as the canary's does by default.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
