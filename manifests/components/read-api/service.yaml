# Separate from the Service `lockwarden`, which API servers call. It uses the webhook's certificate, so clients must verify the name
# `lockwarden.lockwarden-system.svc` (docs/development/decisions/0011-read-api.md).
apiVersion: v1
kind: Service
metadata:
  name: lockwarden-review
  namespace: lockwarden-system
spec:
  selector:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/component: webhook
  ports:
    - name: review
      port: 443
      targetPort: 9444
      protocol: TCP
