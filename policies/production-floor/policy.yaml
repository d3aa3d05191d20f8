# Sets rules for production that a team can tighten but not relax, and that the group sre can break in an emergency.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: production-floor
spec:
  match:
    namespaces: [prod-*]
  deletion: Deny
  leaseDuration: { min: 5s, max: 60s }
  exempt: { groups: [sre] }
  floor: { enforcement: Deny, toleranceMax: 2s }
