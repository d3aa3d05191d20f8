# API servers call this Service. The certificate and the webhook configuration refer to it, so do not change its name or port.
apiVersion: v1
kind: Service
metadata:
  name: lockwarden
  namespace: lockwarden-system
spec:
  selector:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/component: webhook
  ports:
    - name: webhook
      port: 443
      targetPort: webhook
      protocol: TCP
---
# For Prometheus. It is headless, because each replica is scraped separately.
apiVersion: v1
kind: Service
metadata:
  name: lockwarden-metrics
  namespace: lockwarden-system
  labels:
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  # The metrics of an unready replica matter most.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/component: webhook
  ports:
    - name: health
      port: 8080
      targetPort: health
      protocol: TCP
