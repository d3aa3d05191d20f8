# Also protects the locks of add-ons in kube-system. Read docs/policies.md#add-ons-in-kube-system first.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - ../../kube-system-stand-in
resources:
  - policy.yaml
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1add-ons, value: 'true' }
