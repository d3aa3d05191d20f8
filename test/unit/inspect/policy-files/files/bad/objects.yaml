# Objects that are no policies, or not the ones that were meant.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolcy # ! InvalidObject did you mean `LockPolicy`?
metadata:
  name: a
spec: {}
---
apiVersion: lockwarden.dev/v1alpha1
kind: Guard # ! InvalidObject it is `LockPolicy` or `ClusterLockPolicy`
---
apiVersion: lockwarden.dev/v1 # ! InvalidObject it is `lockwarden.dev/v1alpha1`
kind: LockPolicy
metadata:
  name: b
spec: {}
---
apiVersion: policies.example/v1 # ! InvalidObject it is `lockwarden.dev/v1alpha1`
kind: ClusterLockPolicy
metadata:
  name: c
spec: {}
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: # ! InvalidObject the policy has no name
  namespace: team
spec: {}
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: My_Policy # ! InvalidObject `My_Policy` is no name of an object
spec: {}
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: d
  namespace: team.a # ! InvalidObject `team.a` is no name of a namespace
spec: {}
---
apiVersion: lockwarden.dev/v1alpha1 # ! InvalidObject the policy has no `spec`
kind: LockPolicy
metadata:
  name: f
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: twice
  namespace: team
spec: {}
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: twice # ! DuplicatePolicy lockpolicy/team/twice stands already at bad/objects.yaml:50
  namespace: team
spec: {}
