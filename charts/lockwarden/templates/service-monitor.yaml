{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
{{- if (include "lockwarden.serviceMonitor" . | fromYaml).enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
{{- range $key, $value := omit ((include "lockwarden.serviceMonitor" . | fromYaml).labels | default (include "lockwarden.prometheus" (list . (include "lockwarden.serviceMonitor" . | fromYaml).labels) | fromYaml).serviceMonitorSelector | default dict) "app.kubernetes.io/name" }}
    {{ $key | quote }}: {{ include "lockwarden.text" $value }}
{{- else }}
    release: kube-prometheus-stack
{{- end }}
  name: lockwarden
  namespace: {{ $namespace | quote }}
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
