{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
{{- if include "lockwarden.ownsNamespace" . }}
---
apiVersion: v1
kind: Namespace
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
{{- if .Values.auditOnly }}
    lockwarden.dev/enforcement: Audit
{{- end }}
    pod-security.kubernetes.io/audit: restricted
    pod-security.kubernetes.io/audit-version: latest
{{- if .Values.hostNetwork }}
    pod-security.kubernetes.io/enforce: privileged
{{- else }}
    pod-security.kubernetes.io/enforce: restricted
{{- end }}
    pod-security.kubernetes.io/enforce-version: v1.30
    pod-security.kubernetes.io/warn: restricted
    pod-security.kubernetes.io/warn-version: latest
  name: {{ $namespace | quote }}
{{- end }}
