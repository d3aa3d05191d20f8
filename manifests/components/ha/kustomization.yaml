# Three replicas on three nodes, with at least two available. With fewer schedulable nodes, the third stays pending.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
  - path: pod-disruption-budget.yaml
