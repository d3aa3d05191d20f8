{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- if .Values.certManager }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: lockwarden
  namespace: lockwarden-system
spec:
  ca:
    secretName: lockwarden-ca
{{- end }}
{{- if .Values.certManager }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: lockwarden-selfsigned
  namespace: lockwarden-system
spec:
  selfSigned: {}
{{- end }}
