{{- range .Values.policies }}
---
apiVersion: lockwarden.dev/v1alpha1
kind: {{ if .namespace }}LockPolicy{{ else }}ClusterLockPolicy{{ end }}
metadata:
  name: {{ .name | quote }}
  {{- with .namespace }}
  namespace: {{ . | quote }}
  {{- end }}
  labels:
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: lockwarden
spec: {{- toYaml .spec | nindent 2 }}
{{- end }}
