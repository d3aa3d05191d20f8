# Lets the stand-in cover the Leases of kube-system. lockwarden's token can then reject their writes too (docs/reference/security.md#the-confinement).
# The components add-ons and kube-system include this. List it under `components:` if a policy of your own covers that namespace.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: ValidatingAdmissionPolicyBinding, name: lockwarden-(stand-in|heartbeat) }
    patch: |
      - op: replace
        path: /spec/matchResources/namespaceSelector/matchExpressions/0/values
        value: [kube-node-lease]
