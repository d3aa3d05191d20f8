# Adds the LockFence CRD (docs/extras/fences.md). The leader writes an admission policy for each fence. This is optional, because it needs
# permission to create, change and delete admission policies.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - crd.yaml
  - keep-fences.yaml
  - cluster-role.yaml
replacements:
  - source: { kind: ValidatingAdmissionPolicy, name: lockwarden-keep-policies, fieldPath: spec }
    targets:
      - select: { kind: ValidatingAdmissionPolicy, name: lockwarden-keep-fences }
        fieldPaths: [spec]
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1fences, value: 'true' }
  - target: { kind: Deployment, name: lockwarden }
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --fences
