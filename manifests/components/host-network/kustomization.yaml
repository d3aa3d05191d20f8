# For clusters whose API servers cannot reach pods, such as EKS with a third-party network plugin: replicas listen on their nodes'
# addresses. Pod Security `restricted` forbids that, so the namespace becomes `privileged`. The pod's other restrictions stay.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1host-network, value: 'true' }
  - path: deployment.yaml
  - target: { kind: Namespace, name: lockwarden-system }
    patch: |
      - op: replace
        path: /metadata/labels/pod-security.kubernetes.io~1enforce
        value: privileged
