# Patterns that match nothing, or not what they seem to.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: names
  namespace: team
spec:
  deletion: Deny
  match:
    names:
      - orders
      - orders..lock # ! MatchesNothing no lock can have a name that `orders..lock` matches
      - '*-.lock' # ! MatchesNothing each `.` stands between letters or digits
      - billing-* # ! MatchesNothing whatever `billing-*` matches, `b*` of excludeNames leaves out again
    excludeNames:
      - b*
      - orders-test # ! ExcludesNothing leaves out no lock that names matches
      - a.-b # ! MatchesNothing no lock can have a name
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: all-but-all
  namespace: team
spec:
  deletion: Deny
  match:
    excludeNames: ['*'] # ! MatchesNothing `*` leaves out every lock
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: namespaces
spec:
  deletion: Deny
  match:
    namespaces:
      - team.a # ! MatchesNothing names of namespaces have at most 63 characters, none of them a `.`
      - a234567890123456789012345678901234567890123456789012345678901234-* # ! MatchesNothing at most 63 characters
      - team-* # ! MatchesNothing `*` of excludeNamespaces leaves out again
      - lockwarden-system # ! MatchesNothing leaves out again # ! NeverCovered lockwarden’s own namespace
    excludeNamespaces: ['*']
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: system
spec:
  match:
    namespaces:
      - kube-* # ! CoversLess `kube-*` does not cover `kube-public`: only full names do
      - kube-system
    excludeNamespaces:
      - kube-node-*
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: contradiction
spec:
  match:
    names: [contradiction]
    namespaceSelector: # ! MatchesNothing no labels can meet all requirements
      matchLabels:
        tier: gold
      matchExpressions:
        - key: tier
          operator: NotIn
          values: [gold]
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: mesh
spec:
  match:
    namespaces:
      - team
      - istio-system # ! CoversLess add `istio-*` to `names`
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: mesh
  namespace: istio-system # ! CoversLess the locks `istio-*` go on as built in
spec:
  match:
    names: ['*']
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: system
  namespace: kube-system # ! NeverCovered use a ClusterLockPolicy with `namespaces: [kube-system]`
spec: {}
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: own
  namespace: lockwarden-system # ! NeverCovered its locks are always excluded
spec: {}
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: not-production
spec:
  match:
    namespaceSelector: # ! ImpossibleLabel no namespace can have the label `stage=prod-*`
      matchExpressions:
        - { key: stage, operator: NotIn, values: [live, prod-*] }
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: named-twice
spec:
  match:
    namespaces: [taem]
    namespaceSelector: # ! ImpossibleLabel no namespace that the rest of `match` allows
      matchLabels: { kubernetes.io/metadata.name: team }
