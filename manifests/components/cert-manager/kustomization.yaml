# Uses a serving certificate from cert-manager, which must be installed first (docs/operations.md#certificates).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - ../../../certs/cert-manager
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1cert-manager, value: 'true' }
  - target: { kind: Deployment, name: lockwarden }
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --tls-secret=lockwarden-tls
  # lockwarden only reads the certificate.
  - target: { kind: Role, name: lockwarden }
    patch: |
      - op: test
        path: /rules/0/resourceNames
        value: [lockwarden-certs]
      - op: replace
        path: /rules/0
        value:
          apiGroups: ['']
          resources: [secrets]
          resourceNames: [lockwarden-tls]
          verbs: [list, watch]
      - op: test
        path: /rules/1
        value:
          apiGroups: ['']
          resources: [secrets]
          verbs: [create]
      - op: remove
        path: /rules/1
