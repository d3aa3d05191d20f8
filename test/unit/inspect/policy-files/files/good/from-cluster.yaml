# As `kubectl get lockpolicies -o yaml` prints it.
apiVersion: v1
kind: List
metadata:
  resourceVersion: ''
items:
  - apiVersion: lockwarden.dev/v1alpha1
    kind: LockPolicy
    metadata:
      annotations:
        kubectl.kubernetes.io/last-applied-configuration: '{}'
      creationTimestamp: '2026-01-02T03:04:05Z'
      generation: 2
      managedFields:
        - apiVersion: lockwarden.dev/v1alpha1
          fieldsType: FieldsV1
          fieldsV1: { 'f:spec': { 'f:enforcement': {} } }
          manager: kubectl-client-side-apply
          operation: Update
          time: '2026-01-02T03:04:05Z'
      name: orders
      namespace: team
      resourceVersion: '1234'
      uid: 6c0c2c0e-0000-0000-0000-000000000000
    spec:
      candidates: { holder: Any }
      enforcement: Warn
    status:
      conditions:
        - lastTransitionTime: '2026-01-02T03:04:05Z'
          message: the policy is in force
          observedGeneration: 2
          reason: InForce
          status: 'True'
          type: Ready
      locksMatched: 3
      observedGeneration: 2
      rejections: 1
