{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  annotations:
    admissions.enforcer/disabled: "true"
    kubernetes.io/description: Sends writes of leader-election locks to lockwarden, which rejects takeovers of a lock whose lease has not expired.
  labels:
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
    remediation.webhook.shoot.gardener.cloud/exclude: "true"
  name: lockwarden
