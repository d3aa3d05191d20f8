{{- /*
Policies are ordinary objects of the release. The exception is one that a hook has created: it is missing from that revision, so a rollback to
it would delete the policy. Such a policy gets the annotations in $kept, until it is dropped from the values.
*/ -}}
{{- $mark := "lockwarden.dev/created-by-hook" }}
{{- $kept := dict "helm.sh/resource-policy" "keep" $mark "true" }}
{{- $ownership := include "lockwarden.ownership" . | fromYaml }}
{{- $installsCrds := and (dig "crds" "enabled" true .Values.AsMap) (include "lockwarden.hasCluster" .) }}
{{- $policies := .Values.policies | default list }}
{{- $indexes := dict }}
{{- range $index, $entry := $policies }}
{{- if and (hasKey $entry "namespace") (empty $entry.namespace) }}
{{- fail (printf "policies[%d].namespace is empty: name a namespace, or leave the key out for a ClusterLockPolicy, which may cover the whole cluster" $index) }}
{{- end }}
{{- $key := print ($entry.namespace | default "") "/" $entry.name }}
{{- if hasKey $indexes $key }}
{{- fail (printf "policies[%d] and policies[%d] are both named %q, so one would replace the other: rename one" (get $indexes $key) $index $entry.name) }}
{{- end }}
{{- $_ := set $indexes $key $index }}
{{- end }}
{{- if .Values.addOns }}
{{- $addOns := include "lockwarden.addOnPolicy" . | fromYaml }}
{{- range $policies }}
{{- if and (eq .name $addOns.name) (empty .namespace) }}
{{- fail (printf "addOns installs the ClusterLockPolicy %s, so give the entry of policies another name" .name) }}
{{- end }}
{{- end }}
{{- $policies = append $policies $addOns }}
{{- end }}
{{- range $kind := list "ClusterLockPolicy" "LockPolicy" }}
{{- $crd := printf "%sies.lockwarden.dev" (trimSuffix "y" (lower $kind)) }}
{{- $lacksCrd := and $installsCrds (not (lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" $crd)) }}

{{- $stored := dict }}
{{- if $.Capabilities.APIVersions.Has (print "lockwarden.dev/v1alpha1/" $kind) }}
{{- range (lookup "lockwarden.dev/v1alpha1" $kind "" "").items }}
{{- if include "lockwarden.isOfRelease" (list $ .) }}
{{- $_ := set $stored (print (.metadata.namespace | default "") "/" .metadata.name) . }}
{{- end }}
{{- end }}
{{- end }}

{{- range $policies }}
{{- if eq $kind (ternary "ClusterLockPolicy" "LockPolicy" (empty .namespace)) }}
{{- $key := print (.namespace | default "") "/" .name }}
{{- $found := get $stored $key | default dict }}
{{- $_ := unset $stored $key }}
{{- if and (eq $kind "ClusterLockPolicy") (not (include "lockwarden.hasScope" .spec)) (include "lockwarden.hasCluster" $) }}
{{- /* Fail before anything changes. A stored policy needs no scope, and without a cluster only the CRD can tell whether it is new. */}}
{{- if not (and ($.Capabilities.APIVersions.Has "lockwarden.dev/v1alpha1/ClusterLockPolicy") (lookup "lockwarden.dev/v1alpha1" $kind "" .name)) }}
{{- fail (printf "the ClusterLockPolicy %q in policies must say where it applies: list the namespaces in `spec.match.namespaces`, or give a `namespaceSelector` that is not empty; for the whole cluster, write `namespaces: ['*']` under `match`" .name) }}
{{- end }}
{{- end }}
{{- $has := dig "metadata" "annotations" dict $found }}
---
{{- if $lacksCrd }}
{{- /* Helm skips charts/crds in a dry run, in an upgrade and with --skip-crds, and rejects a release with an unknown kind. */}}
{{ include "lockwarden.policy" (list $kind . (merge (dict "helm.sh/hook" "post-install,post-upgrade") $kept $ownership)) }}
{{- else if hasKey $has $mark }}
{{- /* `helm uninstall` does not look for `keep` inside a list, so it deletes these policies like the others. */}}
apiVersion: v1
kind: List
items:
  - {{- include "lockwarden.policy" (list $kind . $kept) | nindent 4 }}
{{- else }}
{{ include "lockwarden.policy" (list $kind . dict) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* What remains was dropped from the values. A hook replaces it by a copy without `keep`, which the upgrade then deletes. */}}
{{- range $stored }}
{{- if hasKey .metadata.annotations $mark }}
{{- if and (eq $kind "ClusterLockPolicy") (not (include "lockwarden.hasScope" .spec)) }}
{{- /* The copy is a new policy, so it needs a scope. */}}
{{- $_ := merge .spec (dict "match" (dict "namespaces" (list "*"))) }}
{{- end }}
---
{{ include "lockwarden.policy" (list $kind (merge (pick . "spec") .metadata) (merge (dict "helm.sh/hook" "pre-upgrade") $ownership)) }}
{{- end }}
{{- end }}
{{- end }}
