# For GKE Autopilot, which admits the required anti-affinity of `ha` only for pods that request half a core.
# SOURCE: https://github.com/GoogleCloudPlatform/click-to-deploy/issues/2504
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - ../gke
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1autopilot, value: 'true' }
  - target: { kind: Deployment, name: lockwarden }
    patch: |
      - op: replace
        path: /spec/template/spec/containers/0/resources/requests/cpu
        value: 500m
