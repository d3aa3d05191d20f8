{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
{{- if hasPrefix "system-" (include "lockwarden.priorityClassName" .) }}
---
apiVersion: v1
kind: ResourceQuota
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-critical-pods
  namespace: {{ $namespace | quote }}
spec:
  hard:
    pods: 1M
  scopeSelector:
    matchExpressions:
      - operator: In
        scopeName: PriorityClass
        values:
          - {{ (include "lockwarden.priorityClassName" .) }}
{{- end }}
