# Gives locks in ConfigMaps and Endpoints more tolerance, and warns about new ones.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: legacy-locks
spec:
  match:
    kinds: [ConfigMap, Endpoints]
    namespaces: ['*']
  # Annotations hold whole seconds, so a renewal is recorded up to a second early.
  tolerance: 2s
  rules:
    - reason: ConditionNotMet
      enforcement: Warn
  conditions:
    - name: no-new-legacy-locks
      expression: transition != "create-held" && transition != "create-free"
      message: a new lock in a ConfigMap or Endpoints, which current clients no longer look at; elect on a Lease
