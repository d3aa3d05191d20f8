# For the Prometheus Operator, which must be installed first. It fits the Helm release `kube-prometheus-stack` in the namespace
# `monitoring`. docs/operations.md#alerts says what to change for other names.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - service-monitor.yaml
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1service-monitor, value: 'true' }
  - target: { kind: NetworkPolicy, name: lockwarden }
    patch: |
      - op: add
        path: /spec/ingress/1/from/-
        value:
          namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
          podSelector:
            matchLabels:
              app.kubernetes.io/name: prometheus
