{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
---
apiVersion: v1
kind: ResourceQuota
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.2.0-dev
  name: lockwarden-critical-pods
  namespace: lockwarden-system
spec:
  hard:
    pods: "20"
  scopeSelector:
    matchExpressions:
      - operator: In
        scopeName: PriorityClass
        values:
          - system-cluster-critical
