# Generated from manifests/ by `npm run render`. Do not edit.
apiVersion: v2
name: lockwarden
description: Makes the API server reject takeovers that break leader election
type: application
version: 0.12.0
appVersion: 0.12.0
kubeVersion: '>=1.30.0-0'
dependencies:
  - name: crds
    version: 0.12.0
    condition: crds.enabled
