# For Google Kubernetes Engine. Private clusters let API servers reach only the ports 443 and 10250 of pods.
# SOURCE: https://github.com/cert-manager/cert-manager/blob/master/deploy/charts/cert-manager/values.yaml (webhook.securePort)
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  # GKE rejects a FlowSchema whose level does not exist yet, and Helm and Flux send the FlowSchemas before they have created the level.
  # SOURCE: https://github.com/kubernetes-sigs/kueue/issues/5374
  - ../no-flow-control
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1gke, value: 'true' }
  - path: deployment.yaml
  - target: { kind: Deployment, name: lockwarden }
    patch: |
      - op: replace
        path: /spec/template/spec/containers/0/ports/0/containerPort
        value: 10250
  # The default port stays open, so that replicas which still listen on it get calls during a rolling update.
  - target: { kind: NetworkPolicy, name: lockwarden }
    patch: |
      - op: replace
        path: /spec/ingress/0/ports
        value: [{ port: 9443, protocol: TCP }, { port: 10250, protocol: TCP }]
