# Turns on the read API (docs/extras/read-api.md) for users with the role `lockwarden-review-reader`. List it after host-network, if you use both.
# Label the namespaces whose pods may reach it: kubectl label namespace portal lockwarden.dev/review=read
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - cluster-role.yaml
  - service.yaml
patches:
  - target: { kind: ClusterRoleBinding, name: lockwarden }
    patch: |
      - { op: replace, path: /metadata/annotations/components.lockwarden.dev~1read-api, value: 'true' }
  - target: { kind: Deployment, name: lockwarden }
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --read-port=9444
      - op: add
        path: /spec/template/spec/containers/0/ports/-
        value: { name: review, containerPort: 9444, protocol: TCP }
  # A port-forward needs no rule: it comes from within the pod.
  - target: { kind: NetworkPolicy, name: lockwarden }
    patch: |
      - op: add
        path: /spec/ingress/-
        value:
          from:
            - namespaceSelector:
                matchLabels:
                  lockwarden.dev/review: read
          ports:
            - port: 9444
              protocol: TCP
