# OpenShift gives each namespace a range of user IDs, and rejects a pod that asks for another one.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1openshift, value: 'true' }
  - target: { kind: Deployment, name: lockwarden }
    patch: |
      - op: remove
        path: /spec/template/spec/securityContext/runAsUser
      - op: remove
        path: /spec/template/spec/securityContext/runAsGroup
