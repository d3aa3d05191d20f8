{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
{{- if .Values.certManager }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: lockwarden-ca
  namespace: {{ $namespace | quote }}
spec:
  commonName: lockwarden-ca
  duration: 8760h
  isCA: true
  issuerRef:
    group: cert-manager.io
    kind: Issuer
    name: lockwarden-selfsigned
  privateKey:
    algorithm: ECDSA
    encoding: PKCS8
    rotationPolicy: Always
    size: 256
  renewBefore: 2920h
  secretName: lockwarden-ca
  secretTemplate:
    labels:
      velero.io/exclude-from-backup: "true"
  usages:
    - cert sign
{{- end }}
{{- if .Values.certManager }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: lockwarden-tls
  namespace: {{ $namespace | quote }}
spec:
  dnsNames:
    - lockwarden.{{ $namespace }}.svc
    - lockwarden.{{ $namespace }}.svc.cluster.local
  duration: 720h
  issuerRef:
    group: cert-manager.io
    kind: Issuer
    name: lockwarden
  privateKey:
    algorithm: ECDSA
    encoding: PKCS8
    rotationPolicy: Always
    size: 256
  renewBefore: 240h
  secretName: lockwarden-tls
  secretTemplate:
    labels:
      velero.io/exclude-from-backup: "true"
  usages:
    - digital signature
    - server auth
{{- end }}
