# Accepts calls of the webhook only with a client certificate. Prepare the API servers and the ConfigMap first
# (docs/reference/security.md#authenticate-the-api-servers).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1client-ca, value: 'true' }
  - path: deployment.yaml
  - target: { kind: Deployment, name: lockwarden }
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --client-ca-file=/etc/lockwarden/client-ca/ca.crt
