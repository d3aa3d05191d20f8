# yaml-language-server: $schema=../../../manifests/schemas/locktest.json
apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
policies: [../policy.yaml]

actors:
  istiod: { serviceAccount: istiod, pod: istiod-default-0 }
  canary: { serviceAccount: istiod, pod: istiod-canary-0 }
  camel: { serviceAccount: camel, pod: orders-0 }
  ready: { serviceAccount: camel, pod: orders-1 }
  thief: { serviceAccount: thief }

tests:
  - name: istiod takes live locks by priority, with a warning
    lock: { namespace: istio-system, name: istio-leader, start: { holder: canary } }
    coveredBy: [clusterlockpolicy/istio-by-priority]
    steps:
      - { at: 2s, actor: istiod, action: takeOver, expect: { warn: PrematureTakeover } }
      - { at: 4s, actor: istiod, action: renew, expect: allow }

  - name: other clients cannot take Istio's locks early
    lock: { namespace: istio-system, name: istio-leader, start: { holder: istiod } }
    steps:
      - { at: 2s, actor: thief, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 3s, actor: thief, action: release, expect: { deny: ForeignRelease } }
      - { at: 16s, actor: canary, action: takeOver, expect: allow }

  - name: istiod cannot take other locks early
    lock: { namespace: istio-system, name: gateway-operator, start: { holder: thief } }
    coveredBy: []
    steps:
      - { at: 2s, actor: istiod, action: takeOver, expect: { deny: PrematureTakeover } }

  - name: Camel takes the lock of a leader that is not ready, with a warning
    lock: { namespace: integrations, name: leaders-orders, start: { holder: camel } }
    coveredBy: [clusterlockpolicy/camel-by-readiness]
    steps:
      - { at: 2s, actor: ready, action: takeOver, expect: { warn: PrematureTakeover } }

  - name: other clients cannot take Camel's locks early
    lock: { namespace: integrations, name: leaders-orders, start: { holder: camel } }
    steps:
      - { at: 2s, actor: thief, action: takeOver, expect: { deny: PrematureTakeover } }
