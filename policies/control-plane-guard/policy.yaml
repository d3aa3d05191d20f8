# Protects the control plane's election locks, which are excluded by default.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: control-plane-guard
spec:
  match:
    kinds: [Lease]
    # A system namespace is covered only if it is listed by its full name.
    namespaces: [kube-system]
    names: [kube-controller-manager, kube-scheduler, cloud-controller-manager]
  enforcement: Deny
  failurePolicy: Ignore
  exempt:
    users:
      # With coordinated leader election (KEP-4355) the API server itself moves these locks, live ones too.
      - system:apiserver
