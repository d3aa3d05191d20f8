# Settings without a value.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata: { name: blank }
spec:
  tolerance: # ! BlankField `spec.tolerance` has no value
  candidates: { holder: ~ } # ! BlankField `spec.candidates.holder` has no value
  enforcement: # ! BlankField fill it in, or delete its line
