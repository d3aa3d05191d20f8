# Leases that nobody can have, or that nobody protects.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: below-a-second
  namespace: team
spec:
  match: { names: [a] }
  leaseDuration:
    max: 900ms # ! NoLeasePossible there is none of at most 0.9 s
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: between-seconds
  namespace: team
spec:
  match: { names: [b] }
  leaseDuration:
    min: 10.2s
    max: 10.8s # ! NoLeasePossible there is none between 10.2 s and 10.8 s
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: one-second
  namespace: team
spec:
  match: { names: [c] }
  leaseDuration:
    max: 1999ms # ! ShortLease only leases of 1 s are allowed
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: unprotected
  namespace: team
spec:
  match: { names: [d] }
  tolerance: 5s # ! NeverProtected no lease that the bounds allow is longer than the tolerance of 5 s
  leaseDuration:
    max: 5s
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: partly
  namespace: team
spec:
  match: { names: [e] }
  tolerance: 5s # ! LongTolerance leases of up to 5 s are not protected
  leaseDuration:
    min: 5s
    max: 15s
