# Comparisons with values that there are not.
apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata:
  name: comparisons
  namespace: team
spec:
  conditions:
    - name: misspelt
      expression: transition != "takover" # ! ImpossibleComparison did you mean `takeover`?
    - name: reversed
      expression: ("TAKE" == transition) == false # ! ImpossibleComparison it is one of `create-free`, `create-held`
    - name: listed
      expression: '!(transition in ["steal", "takeover", "grab"])' # ! ImpossibleComparison `transition` is never `steal` # ! ImpossibleComparison `transition` is never `grab`
    - name: not-asked
      expression: transition == "renew" || after.held # ! ImpossibleComparison never `renew` where this expression is asked # ! RejectsHolder own release
    - name: others
      expression: operation != "PATCH" && lock.kind != "Leases" # ! ImpossibleComparison never `PATCH` # ! ImpossibleComparison did you mean `Lease`?
    - name: nested
      expression: requester.groups.exists(g, g == "x" && lease.state == "alive") # ! ImpossibleComparison did you mean `live`?
  candidates:
    holderExpression: transition != "release" # ! ImpossibleComparison it is one of `create-held`, `acquire`, `takeover`
