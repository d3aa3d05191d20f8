# yaml-language-server: $schema=../../../manifests/schemas/locktest.json
apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
policies: [../policy.yaml]

lock: { namespace: orders, name: orders-controller }

actors:
  controller:
    { serviceAccount: orders-controller, pod: orders-controller-0, identity: orders-controller-0_5f1c }
  successor:
    { serviceAccount: orders-controller, pod: orders-controller-1, identity: orders-controller-1_9a27 }
  impostor:
    { serviceAccount: orders-controller, pod: orders-controller-2, identity: orders-controller-0_5f1c }
  unbound: { serviceAccount: orders-controller, pod: null, identity: orders-controller-0_5f1c }
  job: { serviceAccount: ci, pod: ci-1 }
  jane: { user: jane, groups: [developers] }

tests:
  - name: the controller's pods can elect a leader
    coveredBy: [lockpolicy/orders/orders-controller]
    steps:
      - { actor: controller, action: acquire, expect: allow }
      - { at: 2s, actor: successor, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 3s, actor: controller, action: renew, expect: allow }
      - { at: 5s, actor: controller, action: release, expect: allow }
      - { at: 5s, actor: successor, action: acquire, expect: allow }

  - name: other clients cannot take the lock, even when it is free
    steps:
      - { actor: job, action: acquire, expect: { deny: CandidateNotAllowed } }
      - { at: 1s, actor: jane, action: acquire, expect: { deny: CandidateNotAllowed } }
      - { at: 2s, actor: controller, action: acquire, expect: allow }
      - { at: 18s, actor: job, action: takeOver, expect: { deny: CandidateNotAllowed } }
      - { at: 19s, actor: successor, action: takeOver, expect: allow }

  - name: a pod must use its own name in the holder identity
    steps:
      - { actor: impostor, action: acquire, expect: { deny: HolderMismatch } }
      - { at: 1s, actor: unbound, action: acquire, expect: { deny: HolderMismatch } }

  - name: other locks in the namespace are not restricted
    lock: { name: something-else }
    coveredBy: []
    steps:
      - { actor: job, action: acquire, expect: allow }
