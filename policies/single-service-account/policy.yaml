# Only one ServiceAccount can take this lock, even if RBAC lets others write it.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: orders-controller
  namespace: orders
spec:
  match:
    kinds: [Lease]
    names: [orders-controller]
  candidates:
    serviceAccounts: [orders-controller]
    # A controller-runtime identity is the pod's name, `_`, and a random suffix.
    holder: PodNamePrefix
  message: this lock is the orders controller’s; ask the orders team
