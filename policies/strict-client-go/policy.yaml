# Requires that Leases are written as client-go writes them.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: strict-client-go
spec:
  match:
    kinds: [Lease]
    namespaceSelector:
      matchLabels:
        lockwarden.dev/clients: client-go
  enforcement: Deny
  profile: Strict
  rules:
    # client-go always writes both times, so a lease without them was not made by it.
    - reason: UntimedRecord
      enforcement: Deny
  leaseDuration:
    min: 5s
    max: 5m
  message: this namespace is for client-go’s leader election; see its lockwarden.dev/clients label
