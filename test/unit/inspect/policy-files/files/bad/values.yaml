# What parsePolicy rejects.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: values
  namespace: team
spec:
  enforcement: Dney # ! InvalidValue did you mean `Deny`?
  profile: Paranoid # ! InvalidValue it takes `Compatible`, `Strict`
  tolerance: 1 s # ! InvalidValue give numbers with the units ms, s, m or h, such as `500ms`, `15s` or `1m30s`
  rules:
    - reason: Premature # ! InvalidValue it takes `PrematureTakeover`, `PrematureRecreation`
      enforcement: Deny
    - reason: TransitionsOdd # ! InvalidValue `spec.rules[1].enforcement` is missing
  match:
    names:
      - orders
      - Orders # ! InvalidValue `spec.match.names[1]` does not take `Orders`
  exempt: [alice] # ! InvalidValue expected object, received array
  inspectRenewals: sometimes # ! InvalidValue expected boolean, received string
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: expressions
  namespace: team
spec:
  tolerance: 11s # ! InvalidValue at most 10s
  leaseDuration: # ! InvalidValue min must not be longer than max
    min: 30s
    max: 15s
  conditions:
    - name: unknown
      expression: after.nobody == "x" # ! InvalidValue `spec.conditions[0].expression`: no such key: nobody
    - name: text
      expression: >- # ! InvalidValue it is of type string, not bool
        lock.name + "!"
    - name: pattern
      expression: lock.name.matches("(a+)+$") # ! InvalidValue `matches` is not offered
  candidates:
    holderExpression: ')' # ! InvalidValue unexpected token
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: values
spec:
  match:
    namespaceSelector:
      matchExpressions:
        - { key: team, operator: In } # ! InvalidValue values go with In and NotIn
  candidates:
    serviceAccounts:
      - team/orders
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: accounts
spec:
  candidates:
    serviceAccounts:
      - team/orders
      - orders # ! InvalidValue a ClusterLockPolicy needs `namespace/name`
