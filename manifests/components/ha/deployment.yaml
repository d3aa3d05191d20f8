apiVersion: apps/v1
kind: Deployment
metadata:
  name: lockwarden
  namespace: lockwarden-system
spec:
  replicas: 3
  strategy:
    rollingUpdate:
      # Three nodes have no room for a fourth replica, so one stops before its replacement starts.
      maxUnavailable: 1
      maxSurge: 0
  template:
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution: []
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: lockwarden
                  app.kubernetes.io/component: webhook
