{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
{{- if include "lockwarden.hasFlowControl" . }}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-leases
spec:
  matchingPrecedence: 300
  priorityLevelConfiguration:
    name: lockwarden
  rules:
    - nonResourceRules:
        - nonResourceURLs:
            - /api
            - /version
          verbs:
            - get
      resourceRules:
        - apiGroups:
            - coordination.k8s.io
          namespaces:
            - "*"
          resources:
            - leases
          verbs:
            - get
            - create
            - update
            - delete
      subjects:
        - kind: ServiceAccount
          serviceAccount:
            name: lockwarden
            namespace: {{ $namespace | quote }}
{{- end }}
{{- if include "lockwarden.hasFlowControl" . }}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-lookups
spec:
  matchingPrecedence: 300
  priorityLevelConfiguration:
    name: lockwarden
  rules:
    - resourceRules:
        - apiGroups:
            - ""
          namespaces:
            - "*"
          resources:
            - pods
          verbs:
            - get
            - watch
      subjects:
        - kind: ServiceAccount
          serviceAccount:
            name: lockwarden
            namespace: {{ $namespace | quote }}
{{- end }}
{{- if include "lockwarden.hasFlowControl" . }}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-facts
spec:
  matchingPrecedence: 300
  priorityLevelConfiguration:
    name: lockwarden
  rules:
    - resourceRules:
        - apiGroups:
            - ""
          namespaces:
            - "*"
          resources:
            - configmaps
          verbs:
            - get
            - create
            - update
            - patch
      subjects:
        - kind: ServiceAccount
          serviceAccount:
            name: lockwarden
            namespace: {{ $namespace | quote }}
{{- end }}
