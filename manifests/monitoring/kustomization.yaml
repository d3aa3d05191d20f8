# The alerts for the Prometheus Operator, which must be installed first, and the dashboard, labelled for Grafana's sidecar. Without them,
# load rules.yaml as a rules file and import dashboard.json. Scraping is not configured here.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - prometheus-rule.yaml
configurations:
  - kustomize-config.yaml
configMapGenerator:
  - name: lockwarden-dashboard
    namespace: lockwarden-system
    files:
      - lockwarden.json=dashboard.json
    options:
      disableNameSuffixHash: true
      annotations:
        # Flux would take Grafana's variables for its own, and fail on them.
        kustomize.toolkit.fluxcd.io/substitute: disabled
      labels:
        grafana_dashboard: '1'
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1monitoring, value: 'true' }
