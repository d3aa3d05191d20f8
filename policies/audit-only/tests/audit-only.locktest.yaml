# yaml-language-server: $schema=../../../manifests/schemas/locktest.json
apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
policies:
  - ../policy.yaml
  # This namespace already enforces the rules.
  - apiVersion: lockwarden.dev/v1alpha1
    kind: LockPolicy
    metadata: { name: enforced, namespace: ahead }
    spec: { enforcement: Deny }

lock: { name: my-operator, start: { holder: leader } }

tests:
  - name: a violation is allowed and recorded
    coveredBy: [clusterlockpolicy/audit-only]
    steps:
      - { at: 5s, actor: rival, action: takeOver, expect: { audit: PrematureTakeover } }
      - { at: 6s, actor: leader, action: release, expect: { audit: ForeignRelease } }

  - name: deleting and recreating a lock is recorded
    steps:
      - { at: 4s, actor: rival, action: delete, expect: { audit: LiveLockDeleted } }
      - { at: 5s, actor: rival, action: recreate, expect: { audit: PrematureRecreation } }

  - name: clock skew is recorded without a warning
    lock: { start: null }
    actors: { late: { clock: -20s } }
    steps:
      - { actor: late, action: acquire, expect: { audit: StaleRenewTime } }

  - name: valid writes are not recorded
    steps:
      - { at: 5s, actor: leader, action: renew, expect: allow }
      - { at: 20s, actor: rival, action: takeOver, expect: allow }
      - { at: 21s, actor: rival, action: release, expect: allow }
      - { at: 21s, actor: leader, action: acquire, expect: allow }

  - name: a namespace can opt in to enforcement
    lock: { namespace: ahead }
    coveredBy: [clusterlockpolicy/audit-only, lockpolicy/ahead/enforced]
    steps:
      - { at: 5s, actor: rival, action: takeOver, expect: { deny: PrematureTakeover } }
