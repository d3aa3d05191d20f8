# What the API server drops: metadata without a value, and the namespace of a ClusterLockPolicy.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: dropped
  namespace: lockwarden-system
  labels: { empty }
  annotations:
spec:
  match: { namespaces: ['*'], names: [orders] }
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: dropped
  namespace: ''
spec: {}
