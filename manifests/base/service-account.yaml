apiVersion: v1
kind: ServiceAccount
metadata:
  name: lockwarden
  namespace: lockwarden-system
# Only the Deployment's pods get a token. They request it explicitly.
automountServiceAccountToken: false
