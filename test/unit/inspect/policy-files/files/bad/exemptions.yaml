# Exemptions that leave nobody to reject.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: orders
  namespace: team
spec:
  candidates: { serviceAccounts: [orders] }
  exempt:
    users: ['system:serviceaccount:team:orders'] # ! ExemptsEverybody all of `candidates.serviceAccounts`
    groups:
      - on-call
      - system:authenticated # ! ExemptsEverybody every client
      - system:serviceaccounts # ! ExemptsEverybody every pod is
      - system:serviceaccounts:team # ! ExemptsEverybody every pod of `team`
      - system:serviceaccounts:operations
