# Some providers, such as GKE, admit pods of critical priority outside kube-system only if a quota allows them.
# SOURCE: https://kubernetes.io/docs/concepts/policy/resource-quotas/#limit-priority-class-consumption-by-default
apiVersion: v1
kind: ResourceQuota
metadata:
  name: lockwarden-critical-pods
  namespace: lockwarden-system
spec:
  hard:
    # LIMIT: only the existence of the quota matters. A real limit would also hit other critical pods, if the namespace is shared.
    pods: 1M
  scopeSelector:
    matchExpressions:
      - scopeName: PriorityClass
        operator: In
        values: [system-cluster-critical]
