{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  annotations:
    components.lockwarden.dev/add-ons: "{{ if .Values.addOns }}true{{ else }}false{{ end }}"
    components.lockwarden.dev/autopilot: "{{ if .Values.autopilot }}true{{ else }}false{{ end }}"
{{- if .Values.certManager }}
    components.lockwarden.dev/cert-manager: "true"
{{- else }}
    components.lockwarden.dev/cert-manager: "false"
{{- end }}
{{- if .Values.clientCa }}
    components.lockwarden.dev/client-ca: "true"
{{- else }}
    components.lockwarden.dev/client-ca: "false"
{{- end }}
{{- if .Values.failover }}
    components.lockwarden.dev/failover: "true"
{{- else }}
    components.lockwarden.dev/failover: "false"
{{- end }}
{{- if .Values.fences }}
    components.lockwarden.dev/fences: "true"
{{- else }}
    components.lockwarden.dev/fences: "false"
{{- end }}
{{- if .Values.gardener }}
    components.lockwarden.dev/gardener: "true"
{{- else }}
    components.lockwarden.dev/gardener: "false"
{{- end }}
    components.lockwarden.dev/gke: "{{ if or .Values.gke .Values.autopilot }}true{{ else }}false{{ end }}"
{{- if .Values.ha }}
    components.lockwarden.dev/ha: "true"
{{- else }}
    components.lockwarden.dev/ha: "false"
{{- end }}
{{- if .Values.hostNetwork }}
    components.lockwarden.dev/host-network: "true"
{{- else }}
    components.lockwarden.dev/host-network: "false"
{{- end }}
    components.lockwarden.dev/kube-system: "false"
{{- if .Values.leasesOnly }}
    components.lockwarden.dev/leases-only: "true"
{{- else }}
    components.lockwarden.dev/leases-only: "false"
{{- end }}
    components.lockwarden.dev/monitoring: "{{ if (.Values.prometheusRule).enabled }}true{{ else }}false{{ end }}"
{{- if .Values.mutatingAnchor }}
    components.lockwarden.dev/mutating-anchor: "true"
{{- else }}
    components.lockwarden.dev/mutating-anchor: "false"
{{- end }}
    components.lockwarden.dev/no-flow-control: "{{ if not (include "lockwarden.hasFlowControl" .) }}true{{ else }}false{{ end }}"
{{- if .Values.openshift }}
    components.lockwarden.dev/openshift: "true"
{{- else }}
    components.lockwarden.dev/openshift: "false"
{{- end }}
{{- if .Values.readApi }}
    components.lockwarden.dev/read-api: "true"
{{- else }}
    components.lockwarden.dev/read-api: "false"
{{- end }}
{{- if (include "lockwarden.serviceMonitor" . | fromYaml).enabled }}
    components.lockwarden.dev/service-monitor: "true"
{{- else }}
    components.lockwarden.dev/service-monitor: "false"
{{- end }}
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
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
