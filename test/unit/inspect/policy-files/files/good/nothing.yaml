apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: nothing
spec: {}
