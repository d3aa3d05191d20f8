# What a policy of a namespace says in vain.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: floor
spec:
  match:
    namespaces: ['*']
    excludeNames: [free]
  floor:
    enforcement: Warn
    rules:
      - reason: PrematureTakeover
        enforcement: Deny
    toleranceMax: 2s
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: below
  namespace: team
spec:
  match: { names: [below] }
  enforcement: Audit # ! BelowFloor `Audit` does not hold for PrematureRecreation and N more: the floor of clusterlockpolicy/floor is higher
  rules:
    - reason: PrematureTakeover # ! BelowFloor `Warn` for PrematureTakeover does not hold: the floor of clusterlockpolicy/floor makes it `Deny`
      enforcement: Warn
    - reason: StrippedTiming
      enforcement: Warn
  tolerance: 3s # ! BelowFloor `3s` does not hold: the floor of clusterlockpolicy/floor makes it `2s`
  exempt: # ! BelowFloor nobody is exempt by it
    users: [alice]
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: above
  namespace: team
spec:
  match: { names: [above] }
  enforcement: Deny
  tolerance: 2s
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: free
  namespace: team
spec:
  match: { names: [free] }
  enforcement: Audit
---
# A floor by labels that only one of the two namespaces has.
apiVersion: v1
kind: Namespace
metadata:
  name: gold
  labels:
    tier: gold
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: gold
spec:
  match:
    namespaceSelector:
      matchLabels: { tier: gold }
  profile: Strict
  floor:
    rules:
      - reason: TransitionsOdd
        enforcement: Deny
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: gold
  namespace: gold
spec:
  rules:
    - reason: TransitionsOdd # ! BelowFloor the floor of clusterlockpolicy/gold makes it `Deny`
      enforcement: Warn
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: silver
  namespace: silver
spec:
  rules:
    - reason: TransitionsOdd
      enforcement: Warn
---
apiVersion: v1
kind: Namespace
metadata:
  name: silver
---
apiVersion: v1
kind: Namespace
metadata:
  name: team
---
# The labels of this namespace are not known.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: bronze
  namespace: bronze
spec:
  rules:
    - reason: TransitionsOdd # ! BelowFloor if clusterlockpolicy/gold selects its namespace, `Warn` for TransitionsOdd does not hold
      enforcement: Warn
