{{- /*
Fails if one of the chart's values is under `global`, where it would do nothing, and differs from the value that counts. The argument is
(list $ NAMES OWN_NAMES): all values, and those whose names only lockwarden uses. In a parent chart, a global value with one of the other
names, such as `tolerations`, may be meant for another subchart. So may one of another type, such as `env: production`.
*/ -}}
{{- define "lockwarden.checkGlobals" -}}
{{- $root := first . -}}
{{- $global := $root.Values.global | default dict -}}
{{- $names := ternary (index . 1) (index . 2) $root.Chart.IsRoot -}}
{{- include "lockwarden.checkIgnored" (list $root "global" $global $names) -}}
{{- if kindIs "map" $global.lockwarden -}}
{{- include "lockwarden.checkIgnored" (list $root "global.lockwarden" $global.lockwarden (index . 1)) -}}
{{- end -}}
{{- end -}}

{{- /* Checks one map that the chart does not read. The argument is (list $ PATH MAP NAMES). */ -}}
{{- define "lockwarden.checkIgnored" -}}
{{- $root := first . -}}
{{- $path := index . 1 -}}
{{- range $name, $value := index . 2 -}}
{{- $own := index $root.Values $name -}}
{{- $isSame := or (eq (toString $value) (toString $own)) (and (empty $value) (empty $own)) -}}
{{- $isOtherType := and (kindIs "map" $own) (not (kindIs "map" $value)) -}}
{{- if and (has $name (last $)) (not $isSame) (not $isOtherType) -}}
{{- $key := ternary $name (print $root.Chart.Name "." $name) $root.Chart.IsRoot -}}
{{- fail (printf "this chart does not read %s.%s: set %s instead, or give both the same value" $path $name $key) -}}
{{- end -}}
{{- end -}}
{{- end -}}
