# Installs lockwarden cluster-wide: two replicas protect all but the system namespaces with the built-in defaults. docs/install.md explains
# each part. To add `manifests/components` or to choose another `namespace:`, write your own kustomization.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# By default, kustomize puts the FlowSchemas before their priority level, which GKE rejects. Only the outermost kustomization counts.
sortOptions:
  order: fifo
resources:
  - namespace.yaml
  - ../crds
  - keep-policies.yaml
  - mode-warning.yaml
  - limits.yaml
  - service-account.yaml
  - role.yaml
  - cluster-role.yaml
  - policy-roles.yaml
  - resource-quota.yaml
  - flow-control.yaml
  - service.yaml
  - deployment.yaml
  - pod-disruption-budget.yaml
  - network-policy.yaml
  - heartbeat.yaml
  - stand-in.yaml
  - anchor.yaml
  - webhook-configuration.yaml
configurations:
  - kustomize-config.yaml
labels:
  - pairs:
      app.kubernetes.io/name: lockwarden
      app.kubernetes.io/part-of: lockwarden
      app.kubernetes.io/version: 0.12.0
    includeSelectors: false
