# Fail where it is not allowed, or where it stops too much.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: needed
spec:
  failurePolicy: Fail
  match:
    namespaces:
      - team
      - kube-system # ! FailWhereNeeded `kube-system` never waits for lockwarden
      - kube-node-lease # ! FailWhereNeeded failurePolicy: Ignore
      - lockwarden-system # ! NeverCovered are always excluded # ! FailWhereNeeded never waits
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: everywhere
spec:
  failurePolicy: Fail # ! FailEverywhere no lock of the cluster could change hands
  match:
    namespaces: ['*']
    excludeNamespaces: [orders]
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: orders
  namespace: team
spec:
  failurePolicy: Fail # ! FailBeyondNames all locks of a namespace
  match:
    names: [orders-*]
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: public
  namespace: kube-public # ! NeverCovered its locks are left alone
spec:
  failurePolicy: Fail # ! FailWhereNeeded `kube-public` never waits
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: old-clients
  namespace: team
spec:
  match:
    kinds: [ConfigMap]
  deadHolder: { action: Release } # ! NeverReleased only Leases are released early
