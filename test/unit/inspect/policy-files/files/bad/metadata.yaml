# Labels and annotations that the API server does not take.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: metadata
  labels:
    guarded: on # ! InvalidValue put it in quotes
    team: a b # ! InvalidValue `metadata.labels` does not take `a b`
    a b: team # ! InvalidValue `metadata.labels` does not take `a b`
    example.com/team: a_b.C
  finalizers: mine # ! InvalidValue `metadata.finalizers` does not take `mine`
  annotations:
    Example.com/Case: of no account
    example.com/sentence: Any text, of any length.
    example.com/count: 1 # ! InvalidValue put it in quotes
spec: {}
