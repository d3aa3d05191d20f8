# List this folder under `transformers:` if you set `namespace:` and use components/cert-manager. A component cannot do the job, because it
# runs before the namespace is changed.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - replacement.yaml
