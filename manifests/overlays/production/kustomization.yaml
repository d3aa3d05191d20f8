# Three replicas on three nodes. Copy it, and add your image and what you need from ../../components.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
sortOptions:
  order: fifo
resources:
  - ../../base
components:
  - ../../components/ha
