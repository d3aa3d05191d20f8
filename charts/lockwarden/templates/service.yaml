{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden
  namespace: {{ $namespace | quote }}
spec:
  ports:
    - name: webhook
      port: 443
      protocol: TCP
      targetPort: webhook
  selector:
    app.kubernetes.io/component: webhook
    app.kubernetes.io/name: lockwarden
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: metrics
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-metrics
  namespace: {{ $namespace | quote }}
spec:
  clusterIP: None
  ports:
    - name: health
      port: 8080
      protocol: TCP
      targetPort: health
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/component: webhook
    app.kubernetes.io/name: lockwarden
{{- if .Values.readApi }}
---
apiVersion: v1
kind: Service
metadata:
  name: lockwarden-review
  namespace: {{ $namespace | quote }}
spec:
  ports:
    - name: review
      port: 443
      protocol: TCP
      targetPort: 9444
  selector:
    app.kubernetes.io/component: webhook
    app.kubernetes.io/name: lockwarden
{{- end }}
