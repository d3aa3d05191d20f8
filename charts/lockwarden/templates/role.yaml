{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden
  namespace: {{ $namespace | quote }}
rules:
  - apiGroups:
      - ""
    resourceNames:
{{- if .Values.certManager }}
      - lockwarden-tls
{{- else }}
      - lockwarden-certs
{{- end }}
    resources:
      - secrets
    verbs:
{{- if not .Values.certManager }}
      - get
{{- end }}
      - list
      - watch
{{- if not .Values.certManager }}
      - update
{{- end }}
  - apiGroups:
      - ""
    resources:
{{- if not .Values.certManager }}
      - secrets
    verbs:
      - create
  - apiGroups:
      - ""
    resources:
{{- end }}
      - configmaps
    verbs:
      - get
      - list
      - watch
      - create
      - update
      - patch
  - apiGroups:
      - coordination.k8s.io
    resourceNames:
      - lockwarden
    resources:
      - leases
    verbs:
      - get
      - update
  - apiGroups:
      - coordination.k8s.io
    resourceNames:
      - lockwarden-canary
    resources:
      - leases
    verbs:
      - get
      - update
      - delete
  - apiGroups:
      - coordination.k8s.io
    resourceNames:
      - lockwarden-guard
    resources:
      - leases
    verbs:
      - get
      - list
      - watch
      - update
  - apiGroups:
      - rbac.authorization.k8s.io
    resources:
      - rolebindings
    verbs:
      - list
      - watch
      - delete
  - apiGroups:
      - coordination.k8s.io
    resources:
      - leases
    verbs:
      - create
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-suspended
  namespace: {{ $namespace | quote }}
rules:
  - apiGroups:
      - lockwarden.dev
    resources:
      - suspensions
    verbs:
      - use
