# The export of a policy whose blank `names` kubectl had removed.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: trial, namespace: team, generation: 2 }
spec:
  enforcement: Audit
status: # ! InvalidExport may cover more than its author meant
  observedGeneration: 2
  conditions: [{ type: Invalid, status: 'True', reason: FieldInvalid }]
