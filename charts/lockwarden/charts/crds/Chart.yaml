# Generated from manifests/ by `npm run render`. Do not edit.
apiVersion: v2
name: crds
version: 0.12.0
