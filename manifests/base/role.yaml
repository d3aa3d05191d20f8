# lockwarden's permissions in its own namespace. test/integration/permissions.test.ts compares each rule with the requests that replicas make.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: lockwarden
  namespace: lockwarden-system
rules:
  # The authority and the serving certificate, shared by the replicas. No other Secret can be read.
  - apiGroups: ['']
    resources: [secrets]
    resourceNames: [lockwarden-certs]
    verbs: [get, list, watch, update]
  # RBAC cannot limit `create` to a name, so limits.yaml does that.
  - apiGroups: ['']
    resources: [secrets]
    verbs: [create]
  # The certificate that each replica serves (`lockwarden-replicas`), and the facts about locks (`lockwarden-facts-*`). RBAC cannot limit
  # a list or a watch to names with a prefix.
  - apiGroups: ['']
    resources: [configmaps]
    verbs: [get, list, watch, create, update, patch]
  # The election among the replicas.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [lockwarden]
    verbs: [get, update]
  # The canary: a lock that each replica tries to steal, to check that it is rejected. It is recreated if it was changed.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [lockwarden-canary]
    verbs: [get, update, delete]
  # The heartbeat: the stand-in is inactive while it is renewed. Each replica watches it, and recreates it if it was deleted.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [lockwarden-guard]
    verbs: [get, list, watch, update]
  # The RoleBindings that suspend lockwarden. Each replica watches them, and deletes one when its time is over. None can create one.
  # RBAC cannot limit `delete` to names with a prefix, so limits.yaml does that.
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [rolebindings]
    verbs: [list, watch, delete]
  # To create these Leases.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: lockwarden
  namespace: lockwarden-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: lockwarden
subjects:
  - kind: ServiceAccount
    name: lockwarden
    namespace: lockwarden-system
---
# Binding this Role suspends lockwarden (docs/emergency.md). The permission is for a resource that does not exist.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: lockwarden-suspended
  namespace: lockwarden-system
rules:
  - apiGroups: [lockwarden.dev]
    resources: [suspensions]
    verbs: [use]
