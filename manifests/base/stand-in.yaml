# Admission policies that protect Leases while lockwarden is down. They reject nothing until the leader fills them in, as
# ../reference/admission.yaml shows. Their bindings confine them to Leases, and lockwarden may only read those.
# INVARIANT: this file has no field that the leader changes, so `kubectl apply` never reverts the leader's writes.
# Generated from tools/admission.ts by `npm run generate`. Do not edit.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lockwarden-heartbeat
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/component: switch
  annotations:
    kubernetes.io/description: Confines the admission policy lockwarden-guard to Leases in the selected
      namespaces. lockwarden writes that policy, but may not change this binding.
spec:
  policyName: lockwarden-guard
  validationActions:
    - Deny
  matchResources:
    matchPolicy: Equivalent
    objectSelector: {}
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - kube-node-lease
            - kube-system
    resourceRules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - leases
        scope: Namespaced
        resourceNames:
          - lockwarden-guard
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - leases
        scope: Namespaced
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lockwarden-stand-in
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/component: switch
  annotations:
    kubernetes.io/description: Confines the admission policy lockwarden-switch to Leases in the selected
      namespaces. lockwarden writes that policy, but may not change this binding.
spec:
  policyName: lockwarden-switch
  validationActions:
    - Deny
  paramRef:
    name: lockwarden-guard
    namespace: lockwarden-system
    parameterNotFoundAction: Allow
  matchResources:
    matchPolicy: Equivalent
    objectSelector: {}
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - kube-node-lease
            - kube-system
    resourceRules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - leases
        scope: Namespaced
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lockwarden-guard
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/component: switch
  annotations:
    kubernetes.io/description:
      'The stand-in: lockwarden-switch switches on while lockwarden is down, and rejects
      early takeovers of Leases. lockwarden-guard guards the heartbeat Lease of that name, which keeps it
      off.'
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - leases
        scope: Namespaced
        resourceNames:
          - lockwarden-guard
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - leases
        scope: Namespaced
  auditAnnotations:
    - key: nothing
      valueExpression: 'null'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lockwarden-switch
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/component: switch
  annotations:
    kubernetes.io/description:
      'The stand-in: lockwarden-switch switches on while lockwarden is down, and rejects
      early takeovers of Leases. lockwarden-guard guards the heartbeat Lease of that name, which keeps it
      off.'
spec:
  failurePolicy: Ignore
  paramKind:
    apiVersion: coordination.k8s.io/v1
    kind: Lease
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - leases
        scope: Namespaced
  auditAnnotations:
    - key: nothing
      valueExpression: 'null'
