# Makes `namespace:` in your kustomization reach the fields that kustomize does not know by itself.
namespace:
  - kind: FlowSchema
    path: spec/rules/subjects/serviceAccount/namespace
  - kind: ValidatingAdmissionPolicy
    path: spec/matchConstraints/namespaceSelector/matchLabels/kubernetes.io\/metadata.name
