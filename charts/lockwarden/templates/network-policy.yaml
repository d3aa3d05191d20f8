{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.2.0-dev
  name: lockwarden
  namespace: lockwarden-system
spec:
  egress:
    - ports:
        - port: 443
          protocol: TCP
        - port: 6443
          protocol: TCP
        - port: 8443
          protocol: TCP
        - port: 16443
          protocol: TCP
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
    - from:
        - podSelector: {}
        - namespaceSelector:
            matchLabels:
              lockwarden.dev/metrics: scrape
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
