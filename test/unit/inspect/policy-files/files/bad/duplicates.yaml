# Entries of which the API server takes each once.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: duplicates
spec:
  match:
    namespaces: ['*']
    kinds:
      - Lease
      - ConfigMap
      - Lease # ! DuplicateEntry `Lease` stands twice in `spec.match.kinds`
  rules:
    - reason: TransitionsOdd
      enforcement: Deny
    - enforcement: Warn
      reason: TransitionsOdd # ! DuplicateEntry `TransitionsOdd` stands twice in `spec.rules`
  conditions:
    - name: a
      expression: after.held # ! RejectsHolder own release
    - name: a # ! DuplicateEntry `a` stands twice in `spec.conditions`
      expression: before.held
  floor:
    rules:
      - reason: StrippedRecord
        enforcement: Deny
      - reason: StrippedRecord # ! DuplicateEntry `StrippedRecord` stands twice in `spec.floor.rules`
        enforcement: Warn
