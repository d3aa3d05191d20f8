# What a template over an empty map leaves.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: trial, namespace: team }
spec:
  match: {} # ! EmptyMatch covers all locks of its namespace
  enforcement: Audit
