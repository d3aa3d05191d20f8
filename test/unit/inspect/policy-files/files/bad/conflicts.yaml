# Policies that are equally specific and disagree.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: by-prefix
  namespace: team
spec:
  match: { names: [orders-*] }
  tolerance: 3s # ! ConflictingPolicies about `tolerance` with lockpolicy/team/by-suffix (bad/conflicts.yaml:26)
  profile: Strict
  rules:
    - reason: StrippedTiming
      enforcement: Deny
    - reason: UntimedRecord
      enforcement: Deny
  message: the same
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: by-suffix
  namespace: team
spec:
  match: { names: ['*-leader'] }
  message: the same
  tolerance: 2s
  profile: Compatible # ! ConflictingPolicies about `profile` with lockpolicy/team/by-prefix (bad/conflicts.yaml:10)
  rules:
    - reason: UntimedRecord # ! ConflictingPolicies such as lease/orders--leader in team
      enforcement: Warn
---
# Narrower, so it does not disagree, it wins.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: by-name
  namespace: team
spec:
  match: { names: [orders-a-leader] }
  tolerance: 4s
---
# As wide, and never about the same locks.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: by-other
  namespace: team
spec:
  match: { names: [billing-*] }
  tolerance: 5s
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: by-prefix
  namespace: other
spec:
  match: { names: [orders-*] }
  tolerance: 6s
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: gold
spec:
  match:
    namespaceSelector:
      matchLabels: { tier: gold }
  failurePolicy: Fail # ! ConflictingPolicies about `failurePolicy` with clusterlockpolicy/eu
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: eu
spec:
  match:
    namespaceSelector:
      matchExpressions:
        - { key: region, operator: In, values: [eu] }
        - { key: legacy, operator: DoesNotExist }
  failurePolicy: Ignore
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: legacy
spec:
  match:
    kinds: [Lease, ConfigMap, Endpoints]
    namespaceSelector:
      matchExpressions:
        - { key: legacy, operator: Exists }
        - { key: tier, operator: NotIn, values: [gold] }
  failurePolicy: Fail
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: team-a
spec:
  match: { namespaces: [kube-system, team-a] }
  deletion: Tombstone # ! ConflictingPolicies in kube-system
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: system
spec:
  match: { namespaces: [kube-system] }
  deletion: Deny
