# yaml-language-server: $schema=../../../manifests/schemas/locktest.json
apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
policies:
  - ../policy.yaml
  - apiVersion: lockwarden.dev/v1alpha1
    kind: LockPolicy
    metadata: { name: payments, namespace: prod-payments }
    spec:
      # The floor cancels these four.
      enforcement: Audit
      deletion: Tombstone
      leaseDuration: { max: 24h }
      exempt: { users: [dana] }
      # This one is stricter than the cluster's policy, so it holds.
      candidates: { serviceAccounts: [candidate] }

actors:
  leader: {}
  rival: {}
  ci: { serviceAccount: ci }
  dana: { user: dana }
  sam: { user: sam, groups: [sre] }

lock: { namespace: prod-payments, name: ledger }

tests:
  - name: a team can tighten the rules but not relax them, and sre can break them
    coveredBy: [clusterlockpolicy/production-floor, lockpolicy/prod-payments/payments]
    steps:
      - { actor: rival, action: acquire, leaseDuration: 1h, expect: { deny: LeaseDurationOutOfBounds } }
      - { actor: ci, action: acquire, expect: { deny: CandidateNotAllowed } }
      - { actor: leader, action: acquire, leaseDuration: 60s, expect: allow }
      - { at: 1s, actor: rival, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 2s, actor: dana, action: delete, expect: { deny: LiveLockDeleted } }
      - { at: 3s, actor: leader, action: renew, expect: allow }
      - { at: 4s, actor: sam, action: delete, expect: { warn: LiveLockDeleted } }
