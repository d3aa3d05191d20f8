# yaml-language-server: $schema=../../../manifests/schemas/locktest.json
apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
policies: [../policy.yaml]

namespaces:
  - { name: storage, labels: { lockwarden.dev/identities: one-pod } }

lock: { namespace: storage, name: attacher, start: { holder: first } }

# Two pods on the network of one node.
actors:
  first: { identity: node-1 }
  second: { identity: node-1 }

tests:
  - name: the first pod keeps the lock, and the second can neither renew nor release it
    coveredBy: [clusterlockpolicy/one-pod-per-identity]
    steps:
      - { at: 2s, actor: second, action: renew, expect: { deny: DuplicateIdentity, message: storage/first } }
      - { at: 3s, actor: first, action: renew, expect: allow }
      - { at: 4s, actor: second, action: release, expect: { deny: DuplicateIdentity } }
      - { at: 5s, actor: first, action: renew, expect: allow }

  - name: the second pod takes a lock that the first has released
    steps:
      - { at: 1s, actor: first, action: release, expect: allow }
      - { at: 2s, actor: second, action: acquire, expect: allow }
      - { at: 4s, actor: first, action: renew, expect: { deny: DuplicateIdentity, message: storage/second } }

  - name: a frozen pod loses the lock after its lease, and is then the one that is rejected
    lock: { leaseDuration: 8s }
    steps:
      - { actor: first, action: freeze }
      - { at: 3s, actor: second, action: renew, expect: { deny: DuplicateIdentity } }
      - { at: 9s, actor: second, action: renew, expect: allow }
      - { at: 11s, actor: first, action: renew, expect: { deny: DuplicateIdentity } }
      - { at: 12s, actor: second, action: renew, expect: allow }

  - name: a heartbeat that both pods renew on purpose is not rejected
    steps:
      - at: 1s
        actor: first
        action: patch
        patch: { spec: { acquireTime: null, leaseTransitions: null, renewTime: $(now) } }
        expect: { warn: AcquireTimeChanged }
      - { at: 2s, actor: second, action: patch, patch: { spec: { renewTime: $(now) } }, expect: allow }

  - name: other namespaces are not covered
    lock: { namespace: team }
    coveredBy: []
    steps:
      - { at: 2s, actor: second, action: renew, expect: allow }
      - { at: 3s, actor: first, action: renew, expect: allow }
