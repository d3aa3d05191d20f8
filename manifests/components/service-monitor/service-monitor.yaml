apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: lockwarden
  namespace: lockwarden-system
  labels:
    app.kubernetes.io/name: lockwarden
    # kube-prometheus-stack reads only objects that have the name of its Helm release here.
    release: kube-prometheus-stack
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: lockwarden
      app.kubernetes.io/component: metrics
  endpoints:
    - port: health
      path: /metrics
      # LIMIT: the canary detects a failure within ten seconds, and half a minute is soon enough for an alert.
      interval: 30s
      scrapeTimeout: 5s
