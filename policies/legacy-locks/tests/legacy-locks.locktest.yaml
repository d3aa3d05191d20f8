# yaml-language-server: $schema=../../../manifests/schemas/locktest.json
apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
policies: [../policy.yaml]

lock: { kind: ConfigMap, name: my-operator, start: { holder: leader } }

tests:
  - name: a lock in a ConfigMap is protected like a Lease
    coveredBy: [clusterlockpolicy/legacy-locks]
    steps:
      - { at: 5s, actor: rival, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 8s, actor: leader, action: renew, expect: allow }
      - { at: 24s, actor: rival, action: takeOver, expect: allow }

  - name: a lock in Endpoints is protected like a Lease
    lock: { kind: Endpoints }
    coveredBy: [clusterlockpolicy/legacy-locks]
    steps:
      - { at: 5s, actor: rival, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 6s, actor: leader, action: release, expect: allow }
      - { at: 8s, actor: rival, action: acquire, expect: allow }

  - name: a takeover is allowed in the last two seconds, because times are whole seconds
    steps:
      - { at: 8s, actor: rival, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 14s, actor: rival, action: takeOver, expect: allow }

  - name: the record of a live lock cannot be removed or made ambiguous
    steps:
      - at: 4s
        actor: rival
        action: patch
        patch: { metadata: { annotations: { control-plane.alpha.kubernetes.io/leader: null } } }
        expect: { deny: StrippedRecord }
      - at: 5s
        actor: rival
        action: patch
        patch:
          metadata:
            annotations:
              control-plane.alpha.kubernetes.io/leader: '{"holderIdentity":"leader","HolderIdentity":"rival"}'
        expect: { deny: StrippedRecord }
      - { at: 6s, actor: rival, action: patch, patch: { data: { colour: red } }, expect: allow }

  - name: creating a legacy lock causes a warning
    lock: { start: null }
    steps:
      - { actor: leader, action: acquire, expect: { warn: ConditionNotMet } }

  - name: creating a Lease causes no warning
    lock: { kind: Lease, start: null }
    coveredBy: []
    steps:
      - { actor: leader, action: acquire, expect: allow }
