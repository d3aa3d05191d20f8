# yaml-language-server: $schema=../../../manifests/schemas/locktest.json
apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
policies: [../policy.yaml]

lock: { namespace: kube-system, name: kube-scheduler, start: { holder: leader } }

actors:
  leader: {}
  rival: {}
  apiserver: { user: 'system:apiserver' }

tests:
  - name: a takeover waits for the end of the lease
    coveredBy: [clusterlockpolicy/control-plane-guard]
    steps:
      - { at: 5s, actor: rival, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 6s, actor: leader, action: renew, expect: allow }
      - { at: 22s, actor: rival, action: takeOver, expect: allow }

  - name: a released lock can be taken at once
    steps:
      - { at: 5s, actor: leader, action: release, expect: allow }
      - { at: 5s, actor: rival, action: acquire, expect: allow }

  - name: the API server may reassign a held lock
    steps:
      - { at: 5s, actor: apiserver, action: takeOver, expect: { warn: PrematureTakeover } }

  - name: other locks in the namespace are not checked
    lock: { name: somebody-elses-locktest }
    coveredBy: []
    steps:
      - { at: 5s, actor: rival, action: takeOver, expect: allow }
