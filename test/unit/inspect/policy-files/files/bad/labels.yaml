# Locks that are to be selected by their labels.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: labels
  namespace: team
spec:
  selector: # ! LabelSelection locks cannot be selected by labels
    matchLabels:
      app: orders
  match:
    matchLabels: # ! LabelSelection select locks by `names`
      app: orders
    labelSelector: {} # ! LabelSelection drops labels
    namespaceSelector: {} # ! UnknownField only a ClusterLockPolicy has it
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: labels
spec:
  match:
    objectSelector: {} # ! LabelSelection select locks by `names`
    namespaceSelector:
      matchLabels:
        team: orders
