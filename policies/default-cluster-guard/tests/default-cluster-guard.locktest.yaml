# yaml-language-server: $schema=../../../manifests/schemas/locktest.json
apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
# Each of these LockPolicies asks for more than the floor allows.
policies:
  - ../policy.yaml
  - apiVersion: lockwarden.dev/v1alpha1
    kind: LockPolicy
    metadata: { name: silent, namespace: silent-team }
    spec: { enforcement: Audit }
  - apiVersion: lockwarden.dev/v1alpha1
    kind: LockPolicy
    metadata: { name: lenient, namespace: lenient-team }
    spec: { tolerance: 5s }
  - apiVersion: lockwarden.dev/v1alpha1
    kind: LockPolicy
    metadata: { name: exempting, namespace: exempting-team }
    spec: { exempt: { users: [jane] } }

lock: { name: my-operator, start: { holder: leader } }

tests:
  - name: a takeover is rejected until the lease has expired
    coveredBy: [clusterlockpolicy/default-cluster-guard]
    steps:
      - { at: 5s, actor: rival, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 10s, actor: leader, action: renew, expect: allow }
      - { at: 16s, actor: rival, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 25s, actor: rival, action: takeOver, expect: allow }

  - name: only the leader can release a live lock for an immediate handover
    steps:
      - { at: 4s, actor: rival, action: release, expect: { deny: ForeignRelease } }
      - { at: 5s, actor: leader, action: release, expect: allow }
      - { at: 5s, actor: rival, action: acquire, expect: allow }
      - { at: 8s, actor: leader, action: takeOver, expect: { deny: PrematureTakeover } }

  - name: deleting a live lock does not free it
    steps:
      - { at: 4s, actor: rival, action: delete, expect: { audit: LiveLockDeleted } }
      - { at: 5s, actor: rival, action: recreate, expect: { deny: PrematureRecreation } }
      - { at: 6s, actor: leader, action: recreate, expect: allow }

  - name: the times and stamps of a live lock cannot be removed
    steps:
      - at: 4s
        actor: rival
        action: patch
        patch: { spec: { renewTime: null } }
        expect: { deny: StrippedTiming }
      - at: 5s
        actor: rival
        action: patch
        patch: { metadata: { managedFields: [] } }
        expect: { deny: EvidenceTampered }
      - at: 6s
        actor: rival
        action: patch
        patch: { metadata: { labels: { team: orders } } }
        expect: allow

  - name: a candidate whose clock is more than a lease behind must let others go first
    actors: { leader: {}, slow: { clock: -30s } }
    steps:
      - { at: 16s, actor: slow, action: takeOver, expect: { deny: StaleRenewTime } }
      - { at: 29s, actor: slow, action: takeOver, expect: { deny: StaleRenewTime } }
      - { at: 31s, actor: slow, action: takeOver, expect: { warn: StaleRenewTime } }
      - { at: 35s, actor: leader, action: takeOver, expect: { deny: PrematureTakeover } }

  - name: a free lock can be taken despite clock skew, and is then protected
    lock: { start: null }
    actors: { rival: {}, slow: { clock: -30s }, fast: { clock: +30s } }
    steps:
      - { actor: slow, action: acquire, expect: { warn: StaleRenewTime } }
      - { at: 5s, actor: rival, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 6s, actor: slow, action: release, expect: allow }
      - { at: 7s, actor: fast, action: acquire, expect: allow }
      - { at: 12s, actor: rival, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 23s, actor: rival, action: takeOver, expect: allow }

  - name: kube-system is not checked
    lock: { namespace: kube-system }
    coveredBy: []
    steps:
      - { at: 1s, actor: rival, action: takeOver, expect: allow }

  - name: a namespace cannot lower enforcement below Warn
    lock: { namespace: silent-team }
    coveredBy: [clusterlockpolicy/default-cluster-guard, lockpolicy/silent-team/silent]
    steps:
      - { at: 5s, actor: rival, action: takeOver, expect: { warn: PrematureTakeover } }

  - name: a namespace cannot raise the tolerance above two seconds
    lock: { namespace: lenient-team }
    steps:
      - { at: 11s, actor: rival, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 14s, actor: rival, action: takeOver, expect: allow }

  - name: a namespace cannot add exemptions
    lock: { namespace: exempting-team }
    actors: { leader: {}, jane: { user: jane } }
    steps:
      - { at: 5s, actor: jane, action: takeOver, expect: { deny: PrematureTakeover } }
