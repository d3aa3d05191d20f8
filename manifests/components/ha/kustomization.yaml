# Three replicas on three nodes, with at least two available. With fewer schedulable nodes, the third stays pending.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1ha, value: 'true' }
  - path: deployment.yaml
  - path: pod-disruption-budget.yaml
