# For the Prometheus Operator, which must be installed first. Label the namespace of your Prometheus, so that the NetworkPolicy admits it:
# kubectl label namespace monitoring lockwarden.dev/metrics=scrape
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - service-monitor.yaml
