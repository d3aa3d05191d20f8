# Values that have no effect, or need another setting.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: alone, namespace: alone }
spec:
  match: { kinds: [Lease] }
  deadHolder:
    container: manager # ! NoEffect no container is looked at
  rules:
    - { reason: LiveLockDeleted, enforcement: Deny } # ! NeedsSetting only records without `deletion: Deny`
    - { reason: CandidateNotAllowed, enforcement: Audit } # ! NeedsSetting `candidates.serviceAccounts`
    - { reason: HolderMismatch, enforcement: Deny } # ! NeedsSetting `candidates.holder`
    - { reason: LeaseDurationOutOfBounds, enforcement: Warn } # ! NeedsSetting `leaseDuration`
    - { reason: ConditionNotMet, enforcement: Deny } # ! NeedsSetting `conditions`
    - { reason: DuplicateIdentity, enforcement: Deny } # ! NeedsSetting `inspectRenewals: true`
    - { reason: AcquireTimeChanged, enforcement: Deny } # ! NeedsSetting misses renewals
    - { reason: StrippedRecord, enforcement: Deny } # ! NeedsSetting ConfigMap or Endpoints
    - { reason: PrematureTakeover, enforcement: Warn }
    - { reason: HandedOn, enforcement: Deny } # ! NeedsSetting only as strict as PrematureTakeover
    - { reason: ForeignRenewal, enforcement: Audit }
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata: { name: supplier }
spec:
  match: { namespaces: [supplied, kube-system] }
  deletion: Deny
  inspectRenewals: true # ! NoEffect never inspected
  floor:
    enforcement: Audit
    toleranceMax: 1m # ! NoEffect above 10s
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: supplied, namespace: supplied }
spec:
  rules:
    - { reason: LiveLockDeleted, enforcement: Deny }
    - { reason: DeadHolderTakeover, enforcement: Deny }
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: undone, namespace: supplied }
spec:
  match: { names: [a] }
  deletion: Tombstone
  rules:
    - { reason: LiveLockDeleted, enforcement: Warn } # ! NeedsSetting `deletion: Deny`
