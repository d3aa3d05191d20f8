# docs/install.md explains each component and when to use it.

image:
  repository: ghcr.io/lockwarden/lockwarden
  # Default: the version of the chart.
  tag: ''
  # Pins the image by digest (sha256:...) instead of by tag, which can be moved.
  digest: ''

# Settings of lockwarden (`lockwarden serve --help`), such as LOCKWARDEN_LOG_LEVEL: debug
env: {}

# Standard pod spec fields. Not set by default.
# imagePullSecrets: [{ name: registry }]
# nodeSelector: {}
# tolerations: []

# Records what would be refused, and refuses nothing. Start with it in a cluster that is in use.
auditOnly: false
# Runs three replicas on three nodes. Recommended for clusters with three or more nodes.
ha: false
# Uses the host network, for clusters whose API servers cannot reach pods.
hostNetwork: false
# Lets OpenShift assign the user ID.
openshift: false
# Gets the serving certificate from cert-manager, which must be installed.
certManager: false
# Adds the role that lockwarden needs to release the locks of crashed leaders.
failover: false
# Enables LockFences, which refuse late writes of old leaders.
fences: false
# Enables the read API, which shows each caller the refusals and locks that RBAC allows.
readApi: false
# Adds a ServiceMonitor for the Prometheus Operator, which must be installed.
serviceMonitor: false
# Enable on Kubernetes 1.36 and later if MutatingAdmissionPolicies use Leases as parameters.
mutatingAnchor: false
