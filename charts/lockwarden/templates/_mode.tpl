{{- /* Fails if the values ask both to reject and not to. Which of them would win depends on who has created the namespace. */ -}}
{{- define "lockwarden.checkMode" -}}
{{- if and .Values.auditOnly (eq (include "lockwarden.setting" (list . "enforcement")) "Deny") -}}
{{- fail (printf "auditOnly contradicts %s: remove that entry, and choose the mode with auditOnly alone" (include "lockwarden.entry" (list . "enforcement"))) -}}
{{- end -}}
{{- end -}}

{{- /*
The enforcement that the values lead to. auditOnly becomes the namespace's label, which wins over all flags. In a namespace that is not the
chart's, it becomes a flag, which wins only over `env`.
*/ -}}
{{- define "lockwarden.enforcement" -}}
{{- if not .Values.auditOnly -}}
{{- include "lockwarden.setting" (list . "enforcement") | default "Deny" -}}
{{- else if include "lockwarden.ownsNamespace" . -}}
Audit
{{- else -}}
{{- include "lockwarden.argument" (list . "enforcement") | default "Audit" -}}
{{- end -}}
{{- end -}}

{{- /* The enforcement that the replicas get as a flag or a variable. It counts while the namespace has no label. */ -}}
{{- define "lockwarden.enforcementFlag" -}}
{{- if include "lockwarden.ownsNamespace" . -}}
{{- include "lockwarden.setting" (list . "enforcement") | default "Deny" -}}
{{- else -}}
{{- include "lockwarden.enforcement" . -}}
{{- end -}}
{{- end -}}

{{- /*
The namespace's label as KEY=VALUE, if it overrides the values. In a namespace of its own, the chart replaces the label under auditOnly, and
otherwise removes only one that Helm has set.
*/ -}}
{{- define "lockwarden.overridingLabel" -}}
{{- $key := "lockwarden.dev/enforcement" -}}
{{- $metadata := dig "metadata" dict (lookup "v1" "Namespace" "" (include "lockwarden.namespace" .)) -}}
{{- $stays := not (include "lockwarden.ownsNamespace" .) -}}
{{- range $metadata.managedFields -}}
{{- $hasSetLabel := hasKey (dig "fieldsV1" "f:metadata" "f:labels" dict .) (print "f:" $key) -}}
{{- $isHelm := hasPrefix "helm" (.manager | default "") -}}
{{- $stays = or $stays (and $hasSetLabel (not $isHelm) (not $.Values.auditOnly)) -}}
{{- end -}}
{{- if and $stays (hasKey ($metadata.labels | default dict) $key) -}}
{{ $key }}={{ get $metadata.labels $key }}
{{- end -}}
{{- end -}}
