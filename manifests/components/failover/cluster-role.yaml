# The permissions to release a lock. Grant them with a RoleBinding in one namespace, or with a ClusterRoleBinding in all.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lockwarden-failover
  labels:
    app.kubernetes.io/part-of: lockwarden
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [patch]
