# A policy that is meant for one namespace.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata: { name: trial, namespace: lab }
spec: # ! MissingScope does not limit a ClusterLockPolicy to `lab`
  enforcement: Audit
