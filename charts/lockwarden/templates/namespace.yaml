{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- if ne .Release.Namespace "lockwarden-system" }}
---
apiVersion: v1
kind: Namespace
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.2.0-dev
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
  name: lockwarden-system
{{- else if .Values.auditOnly }}
{{- fail "auditOnly is a label of the namespace: install into another one, such as default, or label lockwarden-system yourself (docs/install.md)" }}
{{- end }}
