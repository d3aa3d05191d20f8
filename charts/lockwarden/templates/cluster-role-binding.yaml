{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.10.0
  name: lockwarden
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: lockwarden
subjects:
  - kind: ServiceAccount
    name: lockwarden
    namespace: {{ $namespace | quote }}
{{- if .Values.failover }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: lockwarden
  name: lockwarden-fence-reader
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: lockwarden-fence-reader
subjects:
  - kind: ServiceAccount
    name: lockwarden
    namespace: {{ $namespace | quote }}
{{- end }}
{{- if .Values.fences }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: lockwarden
  name: lockwarden-fences
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: lockwarden-fences
subjects:
  - kind: ServiceAccount
    name: lockwarden
    namespace: {{ $namespace | quote }}
{{- end }}
{{- if .Values.readApi }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: lockwarden
  name: lockwarden-read-api
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: lockwarden-read-api
subjects:
  - kind: ServiceAccount
    name: lockwarden
    namespace: {{ $namespace | quote }}
{{- end }}
