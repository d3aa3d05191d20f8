# If several pods go by one identity, the first keeps the lock, and the others stay standbys.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: one-pod-per-identity
spec:
  match:
    kinds: [Lease]
    namespaceSelector:
      matchLabels:
        lockwarden.dev/identities: one-pod
  inspectRenewals: true
  rules:
    - reason: DuplicateIdentity
      enforcement: Deny
