# Locks in this namespace are excluded, so lockwarden can start without itself. Only administrators should have write access here,
# because replicas trust the content of its ConfigMaps (SECURITY.md).
apiVersion: v1
kind: Namespace
metadata:
  name: lockwarden-system
  labels:
    pod-security.kubernetes.io/enforce: restricted
    # Pinned to the oldest supported Kubernetes, so that a cluster upgrade cannot make it stricter for a running lockwarden. Newer rules are
    # only reported.
    pod-security.kubernetes.io/enforce-version: v1.30
    pod-security.kubernetes.io/audit: restricted
    pod-security.kubernetes.io/audit-version: latest
    pod-security.kubernetes.io/warn: restricted
    pod-security.kubernetes.io/warn-version: latest
