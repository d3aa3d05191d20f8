# Makes `namespace:` in your kustomization reach the alert that has no series to take it from.
namespace:
  - kind: PrometheusRule
    path: spec/groups/rules/labels/namespace
