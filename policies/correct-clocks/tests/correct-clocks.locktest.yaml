# yaml-language-server: $schema=../../../manifests/schemas/locktest.json
apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
policies: [../policy.yaml]

namespaces:
  - { name: billing, labels: { lockwarden.dev/clocks: correct } }

actors:
  leader: {}
  rival: {}
  slow: { clock: -50s }
  nearly: { clock: -3s }

lock: { namespace: billing, name: invoices, leaseDuration: 6s }

tests:
  - name: a slow clock cannot create the lock, or take it when it is free
    coveredBy: [clusterlockpolicy/correct-clocks]
    steps:
      - actor: slow
        action: acquire
        expect: { deny: StaleRenewTime, message: this will not end by itself }
      - { actor: leader, action: acquire, expect: allow }
      - { at: 1s, actor: leader, action: release, expect: allow }
      - { at: 2s, actor: slow, action: acquire, expect: { deny: StaleRenewTime } }
      - { at: 2s, actor: rival, action: acquire, expect: allow }

  - name: a lock that expired long ago needs the present time
    lock: { start: { holder: leader } }
    steps:
      - { at: 15s, actor: slow, action: takeOver, expect: { deny: StaleRenewTime } }
      - at: 15s
        actor: rival
        action: patch
        patch: { spec: { holderIdentity: rival, leaseTransitions: 1 } }
        expect: { deny: StaleRenewTime, message: keeps the times }
      - { at: 16s, actor: rival, action: takeOver, expect: allow }

  - name: a clock that is less than a lease behind may lead
    steps:
      - { actor: nearly, action: acquire, expect: allow }
      - { at: 1s, actor: nearly, action: renew, expect: allow }

  - name: a leader whose clock goes wrong keeps its lock, and can release it
    lock: { start: { holder: leader } }
    steps:
      - at: 1s
        actor: leader
        action: patch
        patch: { spec: { renewTime: $(now-50s) } }
        expect: { warn: RenewTimeBackward }
      - { at: 2s, actor: leader, action: release, expect: allow }

  - name: a ConfigMap lock needs a correct clock too
    lock: { kind: ConfigMap }
    steps:
      - { actor: slow, action: acquire, expect: { deny: StaleRenewTime } }
      - { actor: leader, action: acquire, expect: allow }

  - name: namespaces without the label only get a warning
    lock: { namespace: elsewhere }
    coveredBy: []
    steps:
      - { actor: slow, action: acquire, expect: { warn: StaleRenewTime } }
