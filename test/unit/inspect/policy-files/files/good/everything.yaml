# Every field, in use.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: everything
  labels: { team: platform }
  annotations: { example.com/owner: platform }
spec:
  match:
    kinds: [Lease, ConfigMap]
    names: [orders-*, '*']
    excludeNames: [orders-test-*]
    namespaces: [team-*, team]
    excludeNamespaces: [team-x]
    namespaceSelector:
      matchLabels: { example.com/tier: gold }
      matchExpressions:
        - { key: region, operator: In, values: [eu, us] }
        - { key: legacy, operator: DoesNotExist }
  enforcement: Deny
  profile: Strict
  rules:
    - { reason: StaleRenewTime, enforcement: Warn }
    - { reason: UntimedRecord, enforcement: Deny }
  tolerance: 1.5s
  leaseDuration: { min: 2s, max: 1m }
  candidates:
    serviceAccounts: [team/orders]
    holder: PodNamePrefix
    holderExpression: after.holder.startsWith(requester.pod)
  deletion: Deny
  exempt: { users: [alice], groups: [oncall] }
  conditions:
    - name: calm
      expression: transition != "takeover" || !(lease.state in ["live", "doubt"])
      message: wait for the lease to expire
  inspectRenewals: true
  deadHolder: { action: Release, container: manager }
  failurePolicy: Ignore
  message: ask the platform team
  floor:
    enforcement: Warn
    rules:
      - { reason: PrematureTakeover, enforcement: Deny }
    toleranceMax: 2s
    exemptions: Allowed
