apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lockwarden
  namespace: lockwarden-system
spec:
  maxUnavailable: 1
  # An unready replica protects nothing, so it must not block a node drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: lockwarden
      app.kubernetes.io/component: webhook
