# yaml-language-server: $schema=../../../manifests/schemas/locktest.json
apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
policies: [../policy.yaml]

namespaces:
  - { name: operators, labels: { lockwarden.dev/clients: client-go } }

lock: { namespace: operators, name: my-operator, start: { holder: leader } }

tests:
  - name: a normal client-go election is allowed
    coveredBy: [clusterlockpolicy/strict-client-go]
    lock: { start: null }
    steps:
      - { actor: leader, action: acquire, expect: allow }
      - { at: 2s, actor: leader, action: renew, expect: allow }
      - { at: 4s, actor: leader, action: release, expect: allow }
      - { at: 4s, actor: rival, action: acquire, expect: allow }
      - { at: 6s, actor: rival, action: renew, expect: allow }
      - { at: 22s, actor: leader, action: takeOver, expect: allow }

  - name: a takeover that does not increment the transition count is rejected
    steps:
      - at: 16s
        actor: rival
        action: patch
        patch: { spec: { holderIdentity: rival, acquireTime: $(now), renewTime: $(now) } }
        expect: { deny: TransitionsOdd }
      - { at: 17s, actor: rival, action: takeOver, expect: allow }

  - name: a renew time that goes back is rejected
    steps:
      - at: 2s
        actor: leader
        action: patch
        patch: { spec: { renewTime: $(now-30s) } }
        expect: { deny: RenewTimeBackward }

  - name: a clock that is off by more than a minute is rejected
    lock: { start: null }
    actors: { leader: {}, ahead: { clock: +2m } }
    steps:
      - { actor: ahead, action: acquire, expect: { deny: RenewTimeSkewed } }
      - { at: 1s, actor: leader, action: acquire, expect: allow }

  - name: a lease that is too short or too long is rejected
    lock: { start: null }
    steps:
      - { actor: leader, action: acquire, leaseDuration: 2s, expect: { deny: LeaseDurationOutOfBounds } }
      - {
          at: 1s,
          actor: leader,
          action: acquire,
          leaseDuration: 1h,
          expect: { deny: LeaseDurationOutOfBounds },
        }
      - { at: 2s, actor: leader, action: acquire, leaseDuration: 15s, expect: allow }

  - name: a held lock without a renew time cannot be taken over
    lock: { start: {} }
    steps:
      - actor: leader
        action: patch
        patch: { spec: { holderIdentity: leader, leaseDurationSeconds: 15 } }
        expect: allow
      - { at: 1s, actor: rival, action: takeOver, expect: { deny: UntimedRecord } }

  - name: namespaces without the label use the defaults
    lock: { namespace: elsewhere }
    coveredBy: []
    steps:
      - at: 16s
        actor: rival
        action: patch
        patch: { spec: { holderIdentity: rival, acquireTime: $(now), renewTime: $(now) } }
        expect: { warn: TransitionsOdd }
