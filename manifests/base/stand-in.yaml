# Admission policies that protect Leases while lockwarden is down. They reject nothing until the leader fills them in.
# INVARIANT: this file has no field that the leader changes, so `kubectl apply` never reverts the leader's writes.
# Generated from src/features/stand-in/policies.ts by `npm run generate`. Do not edit.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lockwarden-guard
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/component: switch
spec:
  policyName: lockwarden-guard
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lockwarden-switch
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/component: switch
spec:
  policyName: lockwarden-switch
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lockwarden-guard
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/component: switch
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
