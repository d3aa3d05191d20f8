# Some providers, such as GKE, admit pods of critical priority outside kube-system only if a quota allows them.
# SOURCE: https://kubernetes.io/docs/concepts/policy/resource-quotas/#limit-priority-class-consumption-by-default
apiVersion: v1
kind: ResourceQuota
metadata:
  name: lockwarden-critical-pods
  namespace: lockwarden-system
spec:
  hard:
    # LIMIT: three replicas, three more during a rollout, and room for terminating ones.
    pods: '20'
  scopeSelector:
    matchExpressions:
      - scopeName: PriorityClass
        operator: In
        values: [system-cluster-critical]
