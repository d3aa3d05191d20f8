{{- /* Generated from manifests/ by `npm run render`. Do not edit. */ -}}
{{- $namespace := include "lockwarden.namespace" . }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  annotations:
    kubernetes.io/description: Turns on the rejection of deletions of lockwarden's CRDs.
  labels:
    app.kubernetes.io/component: keep-policies
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-keep-policies
spec:
  policyName: lockwarden-keep-policies
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  annotations:
    kubernetes.io/description: Turns on the warning about the label of lockwarden's namespace.
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-mode
spec:
  policyName: lockwarden-mode
  validationActions:
    - Warn
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  annotations:
    kubernetes.io/description: Turns on the limits for lockwarden's own ServiceAccount. Keep it for as long as lockwarden is installed.
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-limits
spec:
  policyName: lockwarden-limits
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  annotations:
    kubernetes.io/description: Confines the admission policy lockwarden-guard to Leases in the selected namespaces. lockwarden writes that policy, but may not change this binding.
  labels:
    app.kubernetes.io/component: switch
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-heartbeat
spec:
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - kube-node-lease
{{- if not (include "lockwarden.coversKubeSystem" .) }}
            - kube-system
{{- end }}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resourceNames:
          - lockwarden-guard
        resources:
          - leases
        scope: Namespaced
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - leases
        scope: Namespaced
  policyName: lockwarden-guard
  validationActions:
    - Deny
{{- if include "lockwarden.isOn" (list . "stand-in") }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  annotations:
    kubernetes.io/description: Confines the admission policy lockwarden-switch to Leases in the selected namespaces. lockwarden writes that policy, but may not change this binding.
  labels:
    app.kubernetes.io/component: switch
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-stand-in
spec:
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - kube-node-lease
{{- if not (include "lockwarden.coversKubeSystem" .) }}
            - kube-system
{{- end }}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - leases
        scope: Namespaced
  paramRef:
    name: lockwarden-guard
    namespace: {{ $namespace | quote }}
    parameterNotFoundAction: Allow
  policyName: lockwarden-switch
  validationActions:
    - Deny
{{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kubernetes.io/description: Matches no request. It keeps API servers watching Leases for other admission policies, so never delete it.
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/component: anchor
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
  name: lockwarden-anchor
spec:
  paramRef:
    name: lockwarden-anchor
    namespace: default
    parameterNotFoundAction: Allow
  policyName: lockwarden-anchor
  validationActions:
    - Deny
{{- if .Values.failover }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  annotations:
    kubernetes.io/description: Turns on the policy that lets lockwarden only release the Leases of others.
  labels:
    app.kubernetes.io/part-of: lockwarden
  name: lockwarden-release-only
spec:
  policyName: lockwarden-release-only
  validationActions:
    - Deny
{{- end }}
{{- if .Values.fences }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  annotations:
    kubernetes.io/description: Turns on the rejection of deletions of lockwarden's CRDs.
  labels:
    app.kubernetes.io/component: keep-policies
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
  name: lockwarden-keep-fences
spec:
  policyName: lockwarden-keep-fences
  validationActions:
    - Deny
{{- end }}
