# lockwarden's cluster-wide permissions: read locks and policies, and update its own webhook configuration. It writes no lock and reads no
# Secret. test/integration/permissions.test.ts compares each rule with the requests that replicas make.
# limits.yaml recognises lockwarden's account by its name, or by the name of this role.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lockwarden
rules:
  # Every replica watches the webhook configuration, and the leader fills it in. There is no `create`, because RBAC cannot limit it to a
  # name. So a configuration that is deleted, in an emergency or an uninstall, stays deleted.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [lockwarden]
    verbs: [get, list, watch, update]
  # The admission policies that stand in while lockwarden is down. The leader fills them in and reverts edits. No `create` here either.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies]
    resourceNames: [lockwarden-switch, lockwarden-guard]
    verbs: [get, list, watch, update]
  # Their bindings confine them to Leases, so lockwarden may only read those.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicybindings]
    resourceNames: [lockwarden-stand-in, lockwarden-heartbeat]
    verbs: [get, list, watch]
  # The watch shows when locks were really written and deleted. The API server requires `get` on all Leases from anyone who writes an
  # admission policy with a Lease parameter, as the stand-in has. It reveals no more than `list`.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch]
  # Locks of older clients. lockwarden requests only metadata, and drops objects without the leader annotation. RBAC cannot grant access to
  # metadata alone.
  - apiGroups: ['']
    resources: [configmaps, endpoints]
    verbs: [list, watch]
  # To look up whether a holder's process still runs, if a decision depends on it. A short `watch` by name returns the last state of a
  # deleted pod. A short one of a namespace shows whether a workload still runs after another one has taken its lock. One by address
  # shows whether a team's pod has sent a call.
  - apiGroups: ['']
    resources: [pods]
    verbs: [get, watch]
  # Policies select namespaces by name and label. The uid of kube-system identifies the cluster.
  - apiGroups: ['']
    resources: [namespaces]
    verbs: [list, watch]
  # To warn of a policy that names a ServiceAccount that does not exist. lockwarden requests only metadata, and keeps only the names.
  - apiGroups: ['']
    resources: [serviceaccounts]
    verbs: [list, watch]
  # Events for rejections (in the lock's namespace), elections and rotation steps. No Event is read or deleted.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # Policies and their status.
  - apiGroups: [lockwarden.dev]
    resources: [clusterlockpolicies, lockpolicies]
    verbs: [list, watch]
  - apiGroups: [lockwarden.dev]
    resources: [clusterlockpolicies/status, lockpolicies/status]
    verbs: [patch]
  # Bindings with the policies' own names may be left over from an earlier installation. The check of the confinement reads them.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicybindings]
    resourceNames: [lockwarden-switch, lockwarden-guard]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: lockwarden
  # Each component sets its own annotation to `true`. lockwarden's commands read from them what is installed.
  annotations:
    components.lockwarden.dev/add-ons: 'false'
    components.lockwarden.dev/autopilot: 'false'
    components.lockwarden.dev/cert-manager: 'false'
    components.lockwarden.dev/client-ca: 'false'
    components.lockwarden.dev/failover: 'false'
    components.lockwarden.dev/fences: 'false'
    components.lockwarden.dev/gardener: 'false'
    components.lockwarden.dev/gke: 'false'
    components.lockwarden.dev/ha: 'false'
    components.lockwarden.dev/host-network: 'false'
    components.lockwarden.dev/kube-system: 'false'
    components.lockwarden.dev/leases-only: 'false'
    components.lockwarden.dev/monitoring: 'false'
    components.lockwarden.dev/mutating-anchor: 'false'
    components.lockwarden.dev/no-flow-control: 'false'
    components.lockwarden.dev/openshift: 'false'
    components.lockwarden.dev/read-api: 'false'
    components.lockwarden.dev/service-monitor: 'false'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: lockwarden
subjects:
  - kind: ServiceAccount
    name: lockwarden
    namespace: lockwarden-system
