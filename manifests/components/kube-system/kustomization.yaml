# Also protects the election locks of the control plane. Read policies/control-plane-guard/README.md first.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - ../../kube-system-stand-in
resources:
  - ../../../policies/control-plane-guard
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1kube-system, value: 'true' }
  # Without an enforcement of its own, the policy only records while the installation is audit-only.
  - target: { kind: ClusterLockPolicy, name: control-plane-guard }
    patch: '[{ "op": "remove", "path": "/spec/enforcement" }]'
