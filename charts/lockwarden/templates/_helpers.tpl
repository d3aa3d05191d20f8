{{- /* Not empty if Helm itself talks to a cluster. Empty under `helm template`, which Argo CD uses. */ -}}
{{- define "lockwarden.hasCluster" -}}
{{- if lookup "v1" "Namespace" "" "kube-system" -}}
true
{{- end -}}
{{- end -}}

{{- /* Not empty if the `spec` of a ClusterLockPolicy names or selects namespaces. */ -}}
{{- define "lockwarden.hasScope" -}}
{{- $match := .match | default dict -}}
{{- $selector := $match.namespaceSelector | default dict -}}
{{- if or $match.namespaces $selector.matchLabels $selector.matchExpressions -}}
true
{{- end -}}
{{- end -}}

{{- /* Not empty if the object that `lookup` found belongs to this release. The argument is (list $ OBJECT). */ -}}
{{- define "lockwarden.isOfRelease" -}}
{{- $release := (first .).Release -}}
{{- $annotations := dig "metadata" "annotations" dict (last .) -}}
{{- if and (eq (get $annotations "meta.helm.sh/release-name") $release.Name) (eq (get $annotations "meta.helm.sh/release-namespace") $release.Namespace) -}}
true
{{- end -}}
{{- end -}}

{{- /*
The namespace of the replicas. An existing release stays where it is, because its certificates are there: earlier charts installed into
lockwarden-system, whatever the namespace of the release. Locks in this namespace are excluded, so `default` is never chosen by itself.
*/ -}}
{{- define "lockwarden.namespace" -}}
{{- $binding := lookup "rbac.authorization.k8s.io/v1" "ClusterRoleBinding" "" "lockwarden" -}}
{{- $installed := "" -}}
{{- if include "lockwarden.isOfRelease" (list . $binding) -}}
{{- range $binding.subjects -}}
{{- $installed = $installed | default .namespace -}}
{{- end -}}
{{- end -}}
{{- $override := .Values.namespaceOverride -}}
{{- if and $installed $override (ne $installed $override) -}}
{{- fail (printf "lockwarden runs in the namespace %s, and an upgrade cannot move it to %s: uninstall it first (docs/helm.md#uninstall)" $installed $override) -}}
{{- end -}}
{{- coalesce $override $installed (ternary "lockwarden-system" .Release.Namespace (eq .Release.Namespace "default")) -}}
{{- end -}}

{{- /*
Not empty if the chart creates, labels and deletes the namespace. It never takes one that others may use. Without a cluster to ask, as under
`helm template`, only lockwarden-system is known to be lockwarden's alone.
*/ -}}
{{- define "lockwarden.ownsNamespace" -}}
{{- $namespace := include "lockwarden.namespace" . -}}
{{- if ne $namespace .Release.Namespace -}}
{{- $existing := lookup "v1" "Namespace" "" $namespace -}}
{{- if $existing -}}
{{- include "lockwarden.isOfRelease" (list . $existing) -}}
{{- else if or (eq $namespace "lockwarden-system") (include "lockwarden.hasCluster" .) -}}
true
{{- end -}}
{{- end -}}
{{- end -}}

{{- /*
How Helm will write the object that `lookup` found: "server" for server-side apply, or "client". Empty if Flux may be the one that runs Helm 4:
it adopts CRDs by itself, and rejects a hook with the name of another object. The argument is (list $ OBJECT).
*/ -}}
{{- define "lockwarden.applyMethod" -}}
{{- $capabilities := (first .).Capabilities -}}
{{- if hasPrefix "v3" $capabilities.HelmVersion.Version -}}
client
{{- else if not ($capabilities.APIVersions.Has "helm.toolkit.fluxcd.io/v2") -}}
{{- $method := "client" -}}
{{- range dig "metadata" "managedFields" list (last .) -}}
{{- if and (eq .manager "helm") (eq .operation "Apply") -}}
{{- $method = "server" -}}
{{- end -}}
{{- end -}}
{{- $method -}}
{{- end -}}
{{- end -}}

{{- /*
How a template renders a CRD that charts/crds installs too, and that Helm would never upgrade from there: "object", "hook", or not at all. It is
left out where it would only be in the way: if the CRD is up to date and not the release's, and under Argo CD, which applies charts/crds at every
sync. Argo CD tells Helm the cluster's kinds, and a plain `helm template` knows only groups. Helm does not ask who owns a hook, but a hook can
change an object only by server-side apply, and only if nobody else has written to it. The argument is (list $ NAME DIGEST).
*/ -}}
{{- define "lockwarden.crdForm" -}}
{{- $root := first . -}}
{{- if not (dig "crds" "enabled" true $root.Values.AsMap) -}}
{{- else if include "lockwarden.hasCluster" $root -}}
{{- $stored := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" (index . 1) -}}
{{- if include "lockwarden.isOfRelease" (list $root $stored) -}}
object
{{- else if ne (dig "metadata" "annotations" "lockwarden.dev/digest" "" $stored) (last .) -}}
{{- $isHook := and $root.Release.IsUpgrade (eq (include "lockwarden.applyMethod" (list $root $stored)) "server") -}}
{{- range dig "metadata" "managedFields" list $stored -}}
{{- $isHook = and $isHook (or (eq (print .manager .operation) "helmApply") (not (empty .subresource))) -}}
{{- end -}}
{{- ternary "hook" "object" $isHook -}}
{{- end -}}
{{- else if not ($root.Capabilities.APIVersions.Has "apps/v1/Deployment") -}}
object
{{- end -}}
{{- end -}}

{{- /* The annotations by which a later upgrade adopts what a hook has written. */ -}}
{{- define "lockwarden.ownership" -}}
meta.helm.sh/release-name: {{ .Release.Name | quote }}
meta.helm.sh/release-namespace: {{ .Release.Namespace | quote }}
{{- end -}}

{{- /* A policy. The argument is (list KIND ENTRY ANNOTATIONS), where ENTRY is as in the value `policies`. */ -}}
{{- define "lockwarden.policy" -}}
{{- $entry := index . 1 -}}
apiVersion: lockwarden.dev/v1alpha1
kind: {{ first . }}
metadata:
  name: {{ $entry.name | quote }}
  {{- with $entry.namespace }}
  namespace: {{ . | quote }}
  {{- end }}
  labels:
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: lockwarden
  {{- with last . }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec: {{- toYaml $entry.spec | nindent 2 }}
{{- end -}}

{{- /* As in container runtimes, the first part of a repository is a registry if it has a dot or a port, or is localhost. */ -}}
{{- define "lockwarden.image" -}}
{{- $repository := .Values.image.repository | default "ghcr.io/lockwarden/lockwarden" -}}
{{- with (.Values.global).imageRegistry -}}
{{- $repository = printf "%s/%s" (trimSuffix "/" .) (regexReplaceAll "^([^/]*[.:][^/]*|localhost)/" $repository "") -}}
{{- end -}}
{{- /* The image is a placeholder that anybody might publish, also behind a mirror, so only a digest makes it safe. A release has no such check. */ -}}
{{- $isPinned := or .Values.image.digest (contains "@" (toString .Values.image.tag)) -}}
{{- $isUnowned := or (not .Values.image.repository) (regexMatch "^((ghcr|docker)[.]io/)?lockwarden/lockwarden$" $repository) -}}
{{- if and $isUnowned (not $isPinned) -}}
{{- fail "set image.repository to your own: the chart of a checkout has no image; `npm run image -- --registry PREFIX` builds and pushes one" -}}
{{- end -}}
{{- with .Values.image -}}
{{ $repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
{{- end -}}
{{- end -}}

{{- /* Empty unless the value is set. Zero counts as set. */ -}}
{{- define "lockwarden.replicaCount" -}}
{{- if not (kindIs "invalid" .Values.replicaCount) -}}
{{- $count := int .Values.replicaCount -}}
{{- if and .Values.ha (has $count (list 1 2)) -}}
{{- fail "ha needs a replicaCount of 3 or more: its PodDisruptionBudget keeps two replicas running, and would block every drain" -}}
{{- end -}}
{{- $count -}}
{{- end -}}
{{- end -}}

{{- define "lockwarden.healthPort" -}}
{{- ternary 18080 8080 (not (empty .Values.hostNetwork)) -}}
{{- end -}}

{{- /* The webhook's port in the pod. */ -}}
{{- define "lockwarden.port" -}}
{{- $default := ternary 10250 9443 (not (empty (or .Values.gke .Values.autopilot))) -}}
{{- $port := int (.Values.port | default (ternary 19443 $default (not (empty .Values.hostNetwork)))) -}}
{{- if and .Values.hostNetwork (eq $port 10250) -}}
{{- fail "with hostNetwork, port 10250 is the kubelet's: choose another port" -}}
{{- end -}}
{{- if or (eq $port (int (include "lockwarden.healthPort" .))) (and .Values.readApi (eq $port 9444)) -}}
{{- fail (printf "lockwarden already uses port %d for metrics or the read API: choose another port" $port) -}}
{{- end -}}
{{- $port -}}
{{- end -}}

{{- /* Helm creates FlowSchemas before their priority level, which GKE rejects. GKE is also recognised by its version, such as v1.34.1-gke.1000. */ -}}
{{- define "lockwarden.hasFlowControl" -}}
{{- $isGke := or .Values.gke .Values.autopilot (contains "-gke" .Capabilities.KubeVersion.Version) -}}
{{- if ternary .Values.flowControl (not $isGke) (kindIs "bool" .Values.flowControl) -}}
true
{{- end -}}
{{- end -}}

{{- /* The number of bytes in a quantity of Kubernetes, rounded down. Zero if it is not one. */ -}}
{{- define "lockwarden.bytes" -}}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) -}}
{{- $factors := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- mulf (trimSuffix $unit (toString .)) (get $factors $unit) | int64 -}}
{{- end -}}

{{- /* The value in YAML. `autopilot` raises the default request for CPU, and keeps any other. */ -}}
{{- define "lockwarden.resources" -}}
{{- $resources := deepCopy (.Values.resources | default dict) -}}
{{- with ($resources.limits).memory -}}
{{- if lt (int64 (include "lockwarden.bytes" .)) (int64 (include "lockwarden.bytes" "256Mi")) -}}
{{- fail (printf "resources.limits.memory is %v, and a replica needs at least 256Mi: raise it, or leave it out for 512Mi" .) -}}
{{- end -}}
{{- end -}}
{{- if and .Values.autopilot (eq (($resources.requests).cpu | default "100m" | toString) "100m") -}}
{{- $resources = mergeOverwrite $resources (dict "requests" (dict "cpu" "500m")) -}}
{{- end -}}
{{- toYaml $resources -}}
{{- end -}}

{{- define "lockwarden.priorityClassName" -}}
{{- dig "priorityClassName" "system-cluster-critical" .Values.AsMap -}}
{{- end -}}

{{- /* The value as a map in YAML. `serviceMonitor: true` is short for `serviceMonitor: { enabled: true }`. */ -}}
{{- define "lockwarden.serviceMonitor" -}}
{{- $value := .Values.serviceMonitor -}}
{{- toYaml (ternary $value (dict "enabled" $value) (kindIs "map" $value)) -}}
{{- end -}}

{{- /*
The namespace of the cluster's Prometheus, and the labels that it selects, as a map in YAML. It is empty unless Helm finds exactly one. The
argument is (list $ LABELS). With LABELS from the values, the cluster is not asked, so Helm then needs no permission to list Prometheus objects.
*/ -}}
{{- define "lockwarden.prometheus" -}}
{{- if and (not (last .)) ((first .).Capabilities.APIVersions.Has "monitoring.coreos.com/v1/Prometheus") -}}
{{- $all := (lookup "monitoring.coreos.com/v1" "Prometheus" "" "").items | default list -}}
{{- if eq (len $all) 1 -}}
{{- $only := first $all -}}
namespace: {{ $only.metadata.namespace | quote }}
serviceMonitorSelector: {{ ($only.spec.serviceMonitorSelector).matchLabels | toJson }}
ruleSelector: {{ ($only.spec.ruleSelector).matchLabels | toJson }}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* A value as quoted text. Helm reads the numbers of a values file as floats, and `quote` alone makes 1e+06 of 1000000. */ -}}
{{- define "lockwarden.text" -}}
{{- ternary (toJson .) . (kindIs "float64" .) | quote -}}
{{- end -}}

{{- /* `--stand-in=false` does not count: the leader must then empty the stand-in, which would otherwise stay awake for ever. */ -}}
{{- define "lockwarden.writesStandIn" -}}
{{- include "lockwarden.isOn" (list . "generate-policies") -}}
{{- end -}}

{{- /*
Not empty if the stand-in's bindings must select kube-system: lockwarden runs there, or a ClusterLockPolicy names it, and a policy for it may
reject. The policies of the values count, and those in the cluster that are not the release's. `lockwarden install` has the same rule.
*/ -}}
{{- define "lockwarden.coversKubeSystem" -}}
{{- $policies := .Values.policies | default list -}}
{{- range $kind, $namespace := dict "ClusterLockPolicy" "" "LockPolicy" "kube-system" -}}
{{- if $.Capabilities.APIVersions.Has (print "lockwarden.dev/v1alpha1/" $kind) -}}
{{- range (lookup "lockwarden.dev/v1alpha1" $kind $namespace "").items -}}
{{- if not (include "lockwarden.isOfRelease" (list $ .)) -}}
{{- $policies = append $policies (dict "namespace" $namespace "spec" .spec) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $isNamed := false -}}
{{- $mayReject := false -}}
{{- range $policies -}}
{{- $names := and (empty .namespace) (has "kube-system" (((.spec).match).namespaces | default list)) -}}
{{- $isNamed = or $isNamed $names -}}
{{- if or $names (eq (.namespace | default "") "kube-system") -}}
{{- $mayReject = or $mayReject (.spec).rules (eq ((.spec).enforcement | default "Deny") "Deny") -}}
{{- end -}}
{{- end -}}
{{- if or .Values.addOns (and $isNamed $mayReject) (eq (include "lockwarden.namespace" .) "kube-system") -}}
true
{{- end -}}
{{- end -}}
