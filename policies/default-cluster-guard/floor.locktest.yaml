# yaml-language-server: $schema=../../manifests/schemas/locktest.json
apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
metadata: { name: default-cluster-guard-floor }
# Each of these LockPolicies asks for more than the floor allows.
policies:
  - policy.yaml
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

actors: { leader: {}, rival: {}, jane: { user: jane } }

tests:
  - name: a namespace cannot lower enforcement below Warn
    lock: { namespace: silent-team, start: { holder: leader } }
    coveredBy: [clusterlockpolicy/default-cluster-guard, lockpolicy/silent-team/silent]
    steps:
      - { at: 5s, actor: rival, action: takeOver, expect: { warn: PrematureTakeover } }

  - name: a namespace cannot raise the tolerance above two seconds
    lock: { namespace: lenient-team, start: { holder: leader } }
    steps:
      - { at: 11s, actor: rival, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 14s, actor: rival, action: takeOver, expect: allow }

  - name: a namespace cannot add exemptions
    lock: { namespace: exempting-team, start: { holder: leader } }
    steps:
      - { at: 5s, actor: jane, action: takeOver, expect: { deny: PrematureTakeover } }
