# Teams that replace the cluster's values, with and without a floor.
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata: { name: platform }
spec:
  match: { namespaces: ['*'], names: ['*-lock'] }
  profile: Strict
  deletion: Deny
  leaseDuration: { max: 60s }
  candidates: { serviceAccounts: [ops/a], holder: PodName }
  exempt: { groups: [sre] }
  inspectRenewals: true
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata: { name: floor }
spec:
  match: { namespaces: [prod] }
  failurePolicy: Fail
  floor: { enforcement: Deny }
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: relaxing, namespace: prod }
spec:
  profile: Compatible # ! BelowFloor lockpolicy/prod/relaxing: `Compatible` does not hold for DeadHolderTakeover and 4 more
  tolerance: 5s # ! BelowFloor makes it `1s`
  deletion: Tombstone # ! BelowFloor makes it `Deny`
  leaseDuration: { min: 2m } # ! BelowFloor (at most 60s), and no candidate can meet both
  candidates: { serviceAccounts: [ops/a, b] } # ! BelowFloor (ops/a; holder PodName)
  exempt: { users: [dana] } # ! BelowFloor nobody is exempt by it
  inspectRenewals: false # ! BelowFloor makes it `true`
  failurePolicy: Ignore # ! BelowFloor makes it `Fail`
  deadHolder: { action: Release } # ! BelowFloor makes it `Wait`
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: dropping, namespace: dev }
spec:
  leaseDuration: { min: 5s } # ! DropsInherited drops `max: 60s`
  candidates: { serviceAccounts: [b] } # ! DropsInherited drops `holder`
  exempt: { users: [dana] } # ! DropsInherited clusterlockpolicy/platform, and so drops the group `sre`
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: narrower, namespace: dev }
spec:
  match: { names: [a-lock] }
  exempt: { groups: [sre] } # ! DropsInherited lockpolicy/dev/dropping, and so drops the user `dana`
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata: { name: staging }
spec:
  match: { namespaces: [staging] }
  exempt: {} # ! DropsInherited the group `sre`
---
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata: { name: on-purpose }
spec:
  match: { namespaces: [on-purpose] }
  exempt: { groups: [] }
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: repeating, namespace: test }
spec:
  leaseDuration: { min: 5s, max: 30s }
  exempt:
    users:
      - https://issuer.example/id#dana
      - oidc:dana
      - system:serviceaccount:team:ci
      - team/ci # ! MatchesNobody write `system:serviceaccount:team:ci`
      - system:serviceaccount:team/ci # ! MatchesNobody write `system:serviceaccount:team:ci`
      - system:serviceaccount:team # ! MatchesNobody NAMESPACE:NAME
      - system:serviceaccounts:team # ! MatchesNobody it is a group
      - 'dana ' # ! MatchesNobody a space
    groups:
      - sre
      - company/sre
      - oidc:sre-* # ! MatchesNobody not a wildcard
      - system:serviceaccount:team:ci # ! MatchesNobody in `exempt.users`
      - system:serviceaccount:team # ! MatchesNobody system:serviceaccounts:NAMESPACE
