# Other objects beside the policy, a list, an alias, and empty documents.
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: other
data: { enforcment: Deny }
---
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: ServiceAccount
    metadata: { name: orders }
  - apiVersion: lockwarden.dev/v1alpha1
    kind: LockPolicy
    metadata: { name: listed, namespace: team }
    spec:
      match: { names: &names [orders, billing] }
      leaseDuration: { min: 15s, max: 15s }
  - apiVersion: lockwarden.dev/v1alpha1
    kind: LockPolicy
    metadata: { name: aliased, namespace: other }
    spec:
      match: { names: *names }
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
metadata: { name: a-test-of-policies }
