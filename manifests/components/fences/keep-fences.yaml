# A copy of base/keep-policies.yaml, whose spec the kustomization fills in. The original comes before this component's CRD, so it is already
# gone when `kubectl delete -f` gets there.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lockwarden-keep-fences
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/component: keep-policies
  annotations:
    kubernetes.io/description: Rejects the deletion of lockwarden's CRDs, which would delete the fences of all teams.
spec: {}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lockwarden-keep-fences
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/component: keep-policies
  annotations:
    kubernetes.io/description: Turns on the rejection of deletions of lockwarden's CRDs.
spec:
  policyName: lockwarden-keep-fences
  validationActions: [Deny]
