# Kubernetes deletes all objects with their CRD, so `kubectl delete -f` would take the policies of all teams along.
# INVARIANT: this comes after the CRDs, because kubectl deletes in the order of the file, and no admission policy can protect another.
# It has no parameter, because deleting the last policy with a parameter of some kind freezes an API server's view of that kind (anchor.yaml).
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lockwarden-keep-policies
  labels:
    app.kubernetes.io/component: keep-policies
  annotations:
    kubernetes.io/description: Rejects the deletion of lockwarden's CRDs, which would delete the policies of all teams.
spec:
  failurePolicy: Ignore
  matchConstraints:
    # The defaults are written out, so that GitOps tools see no difference.
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    # The CRDs are not named here, because a request that deletes a whole collection has no name.
    resourceRules:
      - apiGroups: [apiextensions.k8s.io]
        apiVersions: ['*']
        operations: [DELETE]
        resources: [customresourcedefinitions]
        scope: Cluster
  validations:
    - message: >-
        this would delete the policies or fences of all teams, and a second `kubectl delete -f` will. Run `lockwarden uninstall` instead,
        which keeps them unless you add --delete-policies. If you do mean to delete this CRD, first run `kubectl delete
        validatingadmissionpolicybindings -l app.kubernetes.io/name=lockwarden,app.kubernetes.io/component=keep-policies`
      reason: Forbidden
      expression: dyn(oldObject).spec.group != 'lockwarden.dev'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lockwarden-keep-policies
  labels:
    app.kubernetes.io/component: keep-policies
  annotations:
    kubernetes.io/description: Turns on the rejection of deletions of lockwarden's CRDs.
spec:
  policyName: lockwarden-keep-policies
  validationActions: [Deny]
