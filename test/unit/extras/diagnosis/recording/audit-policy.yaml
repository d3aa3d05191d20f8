# What `lockwarden diagnose` can use: writes to Leases, reads of them (for those that fail), and the deletion of pods.
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
  - level: Request
    verbs: [create, update, patch, delete]
    resources: [{ group: coordination.k8s.io, resources: [leases] }]
  - level: Metadata
    verbs: [get]
    resources: [{ group: coordination.k8s.io, resources: [leases] }]
  - level: Metadata
    verbs: [create, delete]
    resources: [{ group: '', resources: [pods, pods/eviction] }]
  - level: None
