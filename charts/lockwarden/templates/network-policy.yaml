{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
{{- if dig "networkPolicy" "enabled" true .Values.AsMap }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden
  namespace: {{ $namespace | quote }}
spec:
  egress:
    - ports:
{{- range (.Values.networkPolicy).apiServerPorts }}
        - port: {{ int . }}
          protocol: TCP
{{- else }}
        - port: 443
          protocol: TCP
        - port: 6443
          protocol: TCP
        - port: 8443
          protocol: TCP
        - port: 16443
          protocol: TCP
{{- end }}
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
        - port: 8053
          protocol: UDP
        - port: 8053
          protocol: TCP
  ingress:
    - ports:
        - port: 9443
          protocol: TCP
{{- if and (not .Values.hostNetwork) (ne (include "lockwarden.port" .) "9443") }}
        - port: {{ include "lockwarden.port" . }}
          protocol: TCP
{{- end }}
{{- with (.Values.networkPolicy).webhookFrom }}
      from: {{- toYaml . | nindent 8 }}
{{- end }}
    - from:
        - podSelector: {}
        - namespaceSelector:
            matchLabels:
              lockwarden.dev/metrics: scrape
{{- if (include "lockwarden.serviceMonitor" . | fromYaml).enabled }}
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ (include "lockwarden.prometheus" (list . (include "lockwarden.serviceMonitor" . | fromYaml).labels) | fromYaml).namespace | default "monitoring" | quote }}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: prometheus
{{- end }}
      ports:
        - port: 8080
          protocol: TCP
{{- if .Values.readApi }}
    - from:
        - namespaceSelector:
            matchLabels:
              lockwarden.dev/review: read
      ports:
        - port: 9444
          protocol: TCP
{{- end }}
  podSelector:
    matchLabels:
      app.kubernetes.io/component: webhook
      app.kubernetes.io/name: lockwarden
  policyTypes:
    - Ingress
    - Egress
{{- end }}
