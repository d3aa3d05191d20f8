apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: trial, namespace: team }
spec:
  match:
    excludeNames: ['orders.*'] # ! RegularExpression write `orders*`
  enforcement: Audit
