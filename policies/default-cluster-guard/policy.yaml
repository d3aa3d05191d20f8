# States the built-in defaults, and limits how far a namespace can relax them.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: default-cluster-guard
spec:
  match:
    namespaces: ['*']
  # `enforcement` is not set, so it is Deny once neither the policy audit-only nor the namespace's label asks for Audit.
  profile: Compatible
  tolerance: 1s
  deletion: Tombstone
  failurePolicy: Ignore
  floor:
    # A namespace may turn denials into warnings, which clients see; it may not silence them.
    enforcement: Warn
    toleranceMax: 2s
    exemptions: Forbidden
