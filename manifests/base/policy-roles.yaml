# The `view` role of a namespace can read its policies, and `admin` can write them. `edit` cannot: it may write the locks, so it must not be
# able to turn their protection off.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lockwarden-policies-view
  labels:
    rbac.authorization.k8s.io/aggregate-to-view: 'true'
rules:
  - apiGroups: [lockwarden.dev]
    resources: [clusterlockpolicies, lockpolicies]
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
  # ClusterLockPolicies are left to the administrators of the cluster.
  - apiGroups: [lockwarden.dev]
    resources: [lockpolicies]
    verbs: [create, update, patch, delete, deletecollection]
