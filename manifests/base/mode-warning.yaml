# Warns whoever makes a cluster that enforces audit-only by the label of lockwarden's namespace, as an old file does. It rejects nothing.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lockwarden-mode
  annotations:
    kubernetes.io/description: Warns when the label of lockwarden's namespace ends the rejection of thefts. It rejects nothing.
spec:
  failurePolicy: Ignore
  matchConstraints:
    # The defaults are written out, so that GitOps tools see no difference.
    matchPolicy: Equivalent
    objectSelector: {}
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: lockwarden-system
    resourceRules:
      - apiGroups: ['']
        apiVersions: ['*']
        operations: [UPDATE]
        resources: [namespaces]
        scope: Cluster
  variables:
    # The mode without the label, which is the replicas' flag --enforcement.
    - name: unlabelled
      expression: "'Deny'"
    - name: before
      expression: oldObject.metadata.labels[?'lockwarden.dev/enforcement'].orValue(variables.unlabelled)
    - name: after
      expression: object.metadata.labels[?'lockwarden.dev/enforcement'].orValue(variables.unlabelled)
  validations:
    - message: >-
        the change is accepted, but with this label lockwarden.dev/enforcement, lockwarden stops rejecting thefts by default. If you did
        not mean that, `lockwarden status` says how to enforce again
      expression: variables.before != 'Deny' || variables.after == 'Deny'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lockwarden-mode
  annotations:
    kubernetes.io/description: Turns on the warning about the label of lockwarden's namespace.
spec:
  policyName: lockwarden-mode
  validationActions: [Warn]
