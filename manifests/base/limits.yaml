# RBAC says which objects lockwarden may write, and this policy limits their content. Without it, a stolen token could make API servers send
# every new Secret to a webhook. SECURITY.md says what such a token can still do.
# INVARIANT: the policy allows every write of the last release too, because it applies to the old replicas during an upgrade and after a rollback.
# The exception is `--webhook-url` together with a lock policy for kube-system or kube-node-lease, which needs `ownHosts`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lockwarden-limits
  annotations:
    kubernetes.io/description: Limits what lockwarden's own ServiceAccount may write, in case its token is stolen. It applies to no other user.
spec:
  failurePolicy: Fail
  matchConstraints:
    # The defaults are written out, so that GitOps tools see no difference.
    matchPolicy: Equivalent
    objectSelector: {}
    # The webhook configuration has no namespace, so it always matches.
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: lockwarden-system
    resourceRules:
      - apiGroups: [admissionregistration.k8s.io]
        apiVersions: ['*']
        operations: [UPDATE]
        resources: [validatingwebhookconfigurations]
        resourceNames: [lockwarden]
        scope: Cluster
      - apiGroups: ['']
        apiVersions: ['*']
        operations: [CREATE, UPDATE]
        resources: [secrets, configmaps]
        scope: Namespaced
      - apiGroups: [rbac.authorization.k8s.io]
        apiVersions: ['*']
        operations: [DELETE]
        resources: [rolebindings]
        scope: Namespaced
  matchConditions:
    # Recognises the account by its name or by its ClusterRole, so that either may be renamed. No namespace is named, because kustomize cannot
    # change one inside an expression: for namespaced objects, the selector above passes only lockwarden's own.
    # RBAC names only the first role that grants a permission. Two permissions are checked, in case another role also grants one of them.
    - name: by-lockwarden
      expression: >-
        request.userInfo.?username.orValue('').startsWith('system:serviceaccount:')
        && (request.userInfo.username.endsWith((request.?namespace.orValue('') == '' ? '' : ':' + request.namespace) + ':lockwarden') || [
        authorizer.group('admissionregistration.k8s.io').resource('validatingwebhookconfigurations').name('lockwarden').check('update'),
        authorizer.group('lockwarden.dev').resource('clusterlockpolicies').subresource('status').check('patch')
        ].exists(answer, answer.allowed() && answer.reason().contains('ClusterRole "lockwarden" to ServiceAccount')))
  variables:
    - name: ownNamespace
      expression: request.userInfo.username.split(':')[2]
    # The host of `--webhook-url`, if replicas run outside the cluster.
    - name: ownHosts
      expression: '[]'
    - name: systemNamespaces
      expression: "['kube-node-lease', 'kube-system'].filter(name, name != variables.ownNamespace)"
    - name: entries
      expression: 'object == null ? [] : dyn(object).?webhooks.orValue([])'
    - name: oldEntries
      expression: dyn(oldObject).?webhooks.orValue([])
    # The names of the entries that the write adds or changes, apart from the CA bundle. The component leases-only uses them too.
    - name: changedNames
      expression: >-
        variables.entries.filter(entry, !variables.oldEntries.exists(old, old.name == entry.name && size(old) == size(entry)
        && old.clientConfig.?url == entry.clientConfig.?url && old.clientConfig.?service == entry.clientConfig.?service
        && old.all(field, field == 'clientConfig' || field in entry && old[field] == entry[field]))).map(entry, entry.name)
    # The entries for locks, unless a term of their selector rules out all system namespaces by name.
    - name: systemEntries
      expression: >-
        variables.entries.filter(entry, entry.?rules.orValue([]).exists(rule, rule.apiGroups != ['lockwarden.dev'])
        && !entry.?namespaceSelector.?matchExpressions.orValue([]).exists(term,
        term.key == 'kubernetes.io/metadata.name' && term.operator in ['In', 'NotIn']
        && variables.systemNamespaces.all(name, (name in term.values) == (term.operator == 'NotIn'))))
    - name: changedSystemEntries
      expression: variables.systemEntries.filter(entry, entry.name in variables.changedNames)
  validations:
    # A replica that repairs the CA bundle keeps the entries that an administrator has added. These must keep their rules and their address.
    - message: lockwarden's webhook may review only Leases, ConfigMaps, Endpoints and lockwarden's own kinds
      reason: Forbidden
      expression: >-
        variables.entries.all(entry,
        entry.?rules.orValue([]).all(rule, rule.apiGroups == ['lockwarden.dev']
        || rule.apiGroups == ['coordination.k8s.io'] && rule.resources == ['leases']
        || rule.apiGroups == [''] && rule.resources.all(name, name in ['configmaps', 'endpoints']))
        || variables.oldEntries.exists(old, old.name == entry.name && old.?rules == entry.?rules
        && old.clientConfig.?url == entry.clientConfig.?url && old.clientConfig.?service == entry.clientConfig.?service))
    # Otherwise a stolen token could reject or read the writes of the control plane's locks, and of nodes' Leases. One entry is for Leases,
    # and one for ConfigMaps and Endpoints.
    # LIMIT: a slow match condition can still stall these writes. CEL cannot tell one from the conditions that replicas write.
    - message: lockwarden's webhook may have only two entries for system namespaces, which must fail open within two seconds, and call its Service or a host in the variable ownHosts
      reason: Forbidden
      expression: >-
        size(variables.changedSystemEntries) == 0 || size(variables.systemEntries) <= 2
        && variables.changedSystemEntries.all(entry, entry.failurePolicy == 'Ignore' && entry.timeoutSeconds <= 2
        && (has(entry.clientConfig.url) ? url(entry.clientConfig.url).getHostname() in variables.ownHosts
        : entry.clientConfig.service.name == 'lockwarden' && entry.clientConfig.service.namespace == variables.ownNamespace))
    # Deleting these objects is a step in an emergency or after a leak, so it must always work. Replicas keep the finalizers of others.
    - message: lockwarden's account may not add a finalizer
      reason: Forbidden
      expression: >-
        object == null || object.metadata.?finalizers.orValue([]).all(name, oldObject != null && name in oldObject.metadata.?finalizers.orValue([]))
    # Otherwise nobody could replace leaked keys or false facts in place.
    - message: lockwarden's account may not make a Secret or a ConfigMap immutable
      reason: Forbidden
      expression: >-
        object == null || !dyn(object).?immutable.orValue(false) || oldObject != null && dyn(oldObject).?immutable.orValue(false)
    # Kubernetes would fill a Secret of the type `kubernetes.io/service-account-token` with a token. An update cannot change the type.
    - message: lockwarden's account may write only the Secret lockwarden-certs, and create it only with the type Opaque
      reason: Forbidden
      expression: >-
        request.kind.kind != 'Secret'
        || object.metadata.name == 'lockwarden-certs' && (request.operation == 'UPDATE' || dyn(object).type == 'Opaque')
    # Pods trust other ConfigMaps, such as `kube-root-ca.crt`.
    - message: lockwarden's account may write only ConfigMaps whose names begin with lockwarden-
      reason: Forbidden
      expression: request.kind.kind != 'ConfigMap' || object.metadata.name.startsWith('lockwarden-')
    # Other RoleBindings give permissions to lockwarden itself, and to the people on call.
    - message: lockwarden's account may delete only the RoleBindings of suspensions
      reason: Forbidden
      expression: >-
        request.kind.kind != 'RoleBinding' || oldObject.metadata.name.split('.')[0] == 'lockwarden-suspended'
        || dyn(oldObject).roleRef.name == 'lockwarden-suspended'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lockwarden-limits
  annotations:
    kubernetes.io/description: Turns on the limits for lockwarden's own ServiceAccount. Keep it for as long as lockwarden is installed.
spec:
  policyName: lockwarden-limits
  validationActions: [Deny]
