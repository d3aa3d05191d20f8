# yaml-language-server: $schema=../../manifests/schemas/locktest.json
apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
policies:
  - policy.yaml
  # This namespace already enforces the rules.
  - apiVersion: lockwarden.dev/v1alpha1
    kind: LockPolicy
    metadata: { name: enforced, namespace: ahead }
    spec: { enforcement: Deny }

lock: { name: my-operator, start: { holder: leader } }

tests:
  - name: what would be refused passes, and is recorded
    coveredBy: [clusterlockpolicy/audit-only]
    steps:
      - { at: 5s, actor: rival, action: takeOver, expect: { audit: PrematureTakeover } }
      - { at: 6s, actor: leader, action: release, expect: { audit: ForeignRelease } }

  - name: a lock that is deleted and made anew is recorded
    steps:
      - { at: 4s, actor: rival, action: delete, expect: { audit: LiveLockDeleted } }
      - { at: 5s, actor: rival, action: recreate, expect: { audit: PrematureRecreation } }

  - name: a clock that is off is recorded, and warns nobody
    lock: { start: null }
    actors: { late: { clock: -20s } }
    steps:
      - { actor: late, action: acquire, expect: { audit: StaleRenewTime } }

  - name: what is lawful is not recorded
    steps:
      - { at: 5s, actor: leader, action: renew, expect: allow }
      - { at: 20s, actor: rival, action: takeOver, expect: allow }
      - { at: 21s, actor: rival, action: release, expect: allow }
      - { at: 21s, actor: leader, action: acquire, expect: allow }

  - name: a namespace can have violations refused already
    lock: { namespace: ahead }
    coveredBy: [clusterlockpolicy/audit-only, lockpolicy/ahead/enforced]
    steps:
      - { at: 5s, actor: rival, action: takeOver, expect: { deny: PrematureTakeover } }
