apiVersion: apps/v1
kind: Deployment
metadata:
  name: lockwarden
  namespace: lockwarden-system
spec:
  template:
    spec:
      containers:
        - name: lockwarden
          volumeMounts:
            - name: client-ca
              mountPath: /etc/lockwarden/client-ca
              readOnly: true
      volumes:
        - name: client-ca
          configMap:
            # lockwarden's own account could change a ConfigMap whose name begins with `lockwarden-`.
            name: webhook-client-ca
