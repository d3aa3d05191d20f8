# Policies that are meant to stop rejections, and do not.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata: { name: incident }
spec:
  match: { namespaces: [gold, silver] }
  enforcement: Audit # ! StillRejected lockpolicy/gold/strict overrides this, and still rejects PrematureTakeover and N more
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: strict, namespace: gold }
spec: { match: { names: ['orders-*'] }, enforcement: Deny }
---
# Neither a profile nor a milder rule makes anything reject under Audit.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: picky, namespace: silver }
spec: { profile: Strict, rules: [{ reason: PrematureTakeover, enforcement: Warn }] }
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata: { name: clocks }
spec:
  match: { namespaces: [bronze] }
  rules:
    - { reason: StaleRenewTime, enforcement: Warn } # ! StillRejected lockpolicy/bronze/profile overrides this, and still rejects StaleRenewTime
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: profile, namespace: bronze }
spec: { profile: Compatible }
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata: { name: not-dev }
spec:
  match: { namespaces: ['*'], excludeNamespaces: [dev] } # ! NoEffect list the same in `namespaces`
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: not-orders, namespace: dev }
spec:
  match: { names: ['o*'], excludeNames: [orders] } # ! NoEffect list the same in `names`
  candidates: {}
---
# These two set nothing either, but they protect locks that the defaults leave out.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata: { name: system }
spec:
  match: { namespaces: [kube-system], excludeNames: [kube-scheduler] }
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata: { name: kyverno }
spec:
  match: { namespaces: ['*'], names: ['kyverno*'], excludeNamespaces: [dev] }
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata: { name: floor }
spec:
  match: { namespaces: ['*'], names: [ledger], excludeNamespaces: [dev] }
  floor: {}
