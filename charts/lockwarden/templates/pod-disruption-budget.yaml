{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden
  namespace: {{ $namespace | quote }}
spec:
{{- if .Values.ha }}
  minAvailable: 2
{{- else }}
  maxUnavailable: 1
{{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/component: webhook
      app.kubernetes.io/name: lockwarden
  unhealthyPodEvictionPolicy: AlwaysAllow
