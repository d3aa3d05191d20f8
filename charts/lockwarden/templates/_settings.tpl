{{- /* The value of a flag in `extraArgs`. As in the program, the last one wins. Empty if there is none. The argument is (list $ FLAG). */ -}}
{{- define "lockwarden.argument" -}}
{{- $flag := print "--" (last .) -}}
{{- $value := "" -}}
{{- $previous := "" -}}
{{- range (first .).Values.extraArgs -}}
{{- $word := regexReplaceAll "^-n$" (regexReplaceAll "^-n=?(.+)" . "--namespace=${1}") "--namespace" -}}
{{- if eq $word $flag -}}
{{- $value = "true" -}}
{{- else if hasPrefix (print $flag "=") $word -}}
{{- $value = trimPrefix (print $flag "=") $word -}}
{{- else if and (eq $previous $flag) (not (hasPrefix "-" $word)) -}}
{{- $value = $word -}}
{{- end -}}
{{- $previous = $word -}}
{{- end -}}
{{- $value -}}
{{- end -}}

{{- /* The name of the variable for a flag. */ -}}
{{- define "lockwarden.variable" -}}
LOCKWARDEN_{{ . | replace "-" "_" | upper }}
{{- end -}}

{{- /* The value that `extraArgs` gives to a flag, or else `env`. Empty if neither does. The argument is (list $ FLAG). */ -}}
{{- define "lockwarden.setting" -}}
{{- include "lockwarden.argument" . | default (get ((first .).Values.env | default dict) (include "lockwarden.variable" (last .))) -}}
{{- end -}}

{{- /* Names the entry that "lockwarden.setting" has read, for a message. The argument is (list $ FLAG). */ -}}
{{- define "lockwarden.entry" -}}
{{- if include "lockwarden.argument" . -}}
--{{ last . }}={{ include "lockwarden.setting" . }} in extraArgs
{{- else -}}
{{ include "lockwarden.variable" (last .) }}={{ include "lockwarden.setting" . }} in env
{{- end -}}
{{- end -}}

{{- /* Not empty unless a flag that is on by default is false. The argument is (list $ FLAG). */ -}}
{{- define "lockwarden.isOn" -}}
{{- if ne (include "lockwarden.setting" .) "false" -}}
true
{{- end -}}
{{- end -}}

{{- /*
Fails if `env` or `extraArgs` contradicts a setting on which the chart's other objects rely. With another port, for example, the pods would
become ready, and no API server could call them.
*/ -}}
{{- define "lockwarden.checkSettings" -}}
{{- $fixed := list
  (list "port" (include "lockwarden.port" .) "choose the port with the value port")
  (list "health-port" (include "lockwarden.healthPort" .) "leave the port to the chart, whose probes use it")
  (list "namespace" (include "lockwarden.namespace" .) "choose the namespace with the value namespaceOverride")
  (list "replica-name" "$(POD_NAME)" "let each replica have the name of its pod")
-}}
{{- range $value, $setting := dict
  "readApi" (list "read-port" "9444")
  "certManager" (list "tls-secret" "lockwarden-tls")
  "fences" (list "fences" "true")
  "leasesOnly" (list "leases-only" "true")
  "gardener" (list "canary-fails-open" "true")
-}}
{{- if get $.Values $value -}}
{{- $fixed = append $fixed (append $setting (print "leave the setting to the value " $value)) -}}
{{- end -}}
{{- end -}}
{{- range $fixed -}}
{{- $flag := list $ (first .) -}}
{{- if not (has (include "lockwarden.setting" $flag) (list "" (index . 1))) -}}
{{- fail (printf "%s contradicts the chart, which needs %s: remove that entry, and %s" (include "lockwarden.entry" $flag) (index . 1) (last .)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
