# One node for the control plane and two workers, so that one can be drained. Elections of the control plane are coordinated
# (KEP-4355), which is the kind of election that lockwarden must not disturb either.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
featureGates:
  CoordinatedLeaderElection: true
runtimeConfig:
  coordination.k8s.io/v1beta1: 'true'
nodes:
  - role: control-plane
  - role: worker
  - role: worker
