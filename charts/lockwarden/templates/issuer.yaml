{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
{{- if .Values.certManager }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: lockwarden-selfsigned
  namespace: {{ $namespace | quote }}
spec:
  selfSigned: {}
{{- end }}
{{- if .Values.certManager }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: lockwarden
  namespace: {{ $namespace | quote }}
spec:
  ca:
    secretName: lockwarden-ca
{{- end }}
