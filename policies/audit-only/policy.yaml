# Records violations, without rejections or warnings.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: audit-only
spec:
  match:
    namespaces: ['*']
  enforcement: Audit
  failurePolicy: Ignore
