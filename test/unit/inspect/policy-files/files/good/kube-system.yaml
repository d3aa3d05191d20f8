# kube-system by its full name, and Istio's locks by theirs.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: kube-system
spec:
  match:
    namespaces: [kube-system, kube-public]
  enforcement: Audit
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: istio
  namespace: istio-system
spec:
  match: { names: [istio-*] }
  enforcement: Warn
