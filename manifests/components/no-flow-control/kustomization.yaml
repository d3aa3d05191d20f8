# Leaves out the priority level and its FlowSchemas. lockwarden's requests then share the seats of all other ServiceAccounts.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1no-flow-control, value: 'true' }
  - target: { group: flowcontrol.apiserver.k8s.io, name: lockwarden.* }
    patch: |
      $patch: delete
      apiVersion: flowcontrol.apiserver.k8s.io/v1
      kind: FlowSchema
      metadata: { name: any }
