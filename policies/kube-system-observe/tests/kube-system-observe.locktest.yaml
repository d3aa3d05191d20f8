# yaml-language-server: $schema=../../../manifests/schemas/locktest.json
apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
policies: [../policy.yaml]

lock: { namespace: kube-system, name: my-scheduler, start: { holder: leader } }

tests:
  - name: a violation is allowed and recorded
    coveredBy: [clusterlockpolicy/kube-system-observe]
    steps:
      - { at: 5s, actor: rival, action: takeOver, expect: { audit: PrematureTakeover } }
      - { at: 6s, actor: leader, action: release, expect: { audit: ForeignRelease } }

  - name: valid writes are not recorded
    steps:
      - { at: 5s, actor: leader, action: renew, expect: allow }
      - { at: 21s, actor: rival, action: takeOver, expect: allow }

  - name: heartbeats are not checked
    lock: { name: konnectivity-locktest }
    coveredBy: []
    steps:
      - { at: 1s, actor: rival, action: takeOver, expect: allow }

  - name: kube-public is not checked
    lock: { namespace: kube-public }
    coveredBy: []
    steps:
      - { at: 1s, actor: rival, action: takeOver, expect: allow }

  - name: violations in other namespaces are still rejected
    lock: { namespace: elsewhere }
    coveredBy: []
    steps:
      - { at: 5s, actor: rival, action: takeOver, expect: { deny: PrematureTakeover } }
