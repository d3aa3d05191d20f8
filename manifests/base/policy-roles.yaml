# The `view` role of a namespace can read its policies and fences, and `admin` can write the policies. `edit` cannot: it may write the locks,
# so it must not be able to turn their protection off.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lockwarden-policies-view
  labels:
    rbac.authorization.k8s.io/aggregate-to-view: 'true'
rules:
  - apiGroups: [lockwarden.dev]
    resources: [clusterlockpolicies, lockfences, lockpolicies]
    verbs: [get, list, watch]
  # lockwarden's commands read from this binding in which namespace it is installed.
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterrolebindings]
    resourceNames: [lockwarden]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lockwarden-policies-admin
  labels:
    rbac.authorization.k8s.io/aggregate-to-admin: 'true'
rules:
  # ClusterLockPolicies and LockFences act on other namespaces too, so they are left to the administrators of the cluster.
  - apiGroups: [lockwarden.dev]
    resources: [lockpolicies]
    verbs: [create, update, patch, delete, deletecollection]
