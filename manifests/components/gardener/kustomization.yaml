# Gardener does not hibernate a cluster with a webhook for Leases that fails closed, as the canary's does by default.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1gardener, value: 'true' }
  - path: deployment.yaml
