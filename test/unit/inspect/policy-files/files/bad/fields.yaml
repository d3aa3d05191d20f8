# Fields that the API does not have.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: fields
  nmespace: team # ! UnknownField did you mean `namespace`?
specs: {} # ! UnknownField did you mean `spec`?
spec:
  enforcment: Deny # ! UnknownField `spec` has no field `enforcment`
  names: [orders] # ! UnknownField did you mean `spec.match.names`?
  floor: {} # ! UnknownField only a ClusterLockPolicy has it
  match:
    nmaes: [orders] # ! UnknownField did you mean `names`?
    namespaces: [team] # ! UnknownField only a ClusterLockPolicy has it
  rules:
    - reason: TransitionsOdd
      enforcement: Deny
      if: never # ! UnknownField `spec.rules[0]` has no field `if`
  leaseDuration:
    minimum: 10s # ! UnknownField it has `min`, `max`
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: fields
spec:
  match:
    namespace: [team] # ! UnknownField did you mean `namespaces`?
