# Lets lockwarden release the locks of dead leaders early (docs/extras/failover.md), in the namespaces where you bind the role:
#   kubectl create rolebinding lockwarden-failover --clusterrole=lockwarden-failover --serviceaccount=lockwarden-system:lockwarden -n NAMESPACE
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - cluster-role.yaml
  - fence-reader.yaml
  - release-only.yaml
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1failover, value: 'true' }
