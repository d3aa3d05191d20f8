{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- if .Values.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: lockwarden
  namespace: lockwarden-system
spec:
  endpoints:
    - interval: 30s
      path: /metrics
      port: health
      scrapeTimeout: 5s
  selector:
    matchLabels:
      app.kubernetes.io/component: metrics
      app.kubernetes.io/name: lockwarden
{{- end }}
