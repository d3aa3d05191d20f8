# Lets the group `on-call` run `lockwarden suspend`, `resume` and `status`. Change the group, and the namespace if lockwarden runs in
# another. See docs/operations.md#a-role-for-suspend-and-resume.
#
# The admission policy comes first, so that the Role is never without it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lockwarden-on-call
  annotations:
    kubernetes.io/description: Limits the Role lockwarden-on-call to the RoleBindings of suspensions. It applies to no other user.
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: lockwarden-system
    resourceRules:
      - apiGroups: [rbac.authorization.k8s.io]
        apiVersions: ['*']
        operations: [CREATE, UPDATE, DELETE]
        resources: [rolebindings]
  matchConditions:
    # RBAC names the first role that grants a permission. Whoever may also patch RoleBindings has a wider role, and is not limited.
    - name: by-that-role
      expression: >-
        authorizer.requestResource.check(request.operation.lowerAscii()).reason().contains(' of Role "lockwarden-on-call" ')
        && !authorizer.requestResource.check('patch').allowed()
  validations:
    - message: the role for people on call may write only the RoleBindings of suspensions
      reason: Forbidden
      expression: >-
        [object, oldObject].all(binding, binding == null
        || binding.metadata.name.split('.')[0] == 'lockwarden-suspended' && binding.roleRef.name == 'lockwarden-suspended')
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lockwarden-on-call
spec:
  policyName: lockwarden-on-call
  validationActions: [Deny]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: lockwarden-on-call
  namespace: lockwarden-system
rules:
  # A suspension is a RoleBinding. RBAC cannot limit writes to names with a prefix, so the admission policy above does that.
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [rolebindings]
    verbs: [get, list, create, update, delete]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [roles]
    resourceNames: [lockwarden-suspended]
    verbs: [bind]
  # `status` advises reading the replicas' logs.
  - apiGroups: ['']
    resources: [pods/log]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: lockwarden-on-call
  namespace: lockwarden-system
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: lockwarden-on-call }
subjects:
  - { apiGroup: rbac.authorization.k8s.io, kind: Group, name: on-call }
---
# The rest is for checking the result.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lockwarden-on-call
rules:
  # The commands send only dry runs, but those need the permissions of real writes.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, create, patch]
  - apiGroups: ['']
    resources: [configmaps, endpoints, events, namespaces, pods]
    verbs: [get, list]
  # `suspend` records an Event, because perhaps no replica runs.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create]
  - apiGroups: [apps]
    resources: [daemonsets, deployments, replicasets, statefulsets]
    verbs: [get, list]
  - apiGroups: [lockwarden.dev]
    resources: [clusterlockpolicies, lockfences, lockpolicies]
    verbs: [list]
  # The validating webhook configurations are left out, because lockwarden's has the key by which it recognises API servers.
  # The commands read a copy without the key, in the ConfigMap `lockwarden-webhook`.
  - apiGroups: [admissionregistration.k8s.io]
    resources:
      - mutatingwebhookconfigurations
      - validatingadmissionpolicies
      - validatingadmissionpolicybindings
    verbs: [get, list]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterrolebindings]
    resourceNames: [lockwarden]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: lockwarden-on-call
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: lockwarden-on-call }
subjects:
  - { apiGroup: rbac.authorization.k8s.io, kind: Group, name: on-call }
