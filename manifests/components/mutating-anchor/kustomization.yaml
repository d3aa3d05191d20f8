# For Kubernetes 1.36 and later, if the cluster may have a MutatingAdmissionPolicy with a Lease parameter. It keeps API servers watching
# Leases after the last such policy is deleted. Older API servers do not know the kind and reject it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - anchor.yaml
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1mutating-anchor, value: 'true' }
