/**
 * Puts the chart's values into the templates that tools/chart.ts makes from the manifests.
 *
 * INVARIANT: a value that is missing leaves the manifests as they are. `helm upgrade --reuse-values` does not bring the defaults of values
 * that the earlier chart did not have.
 */
import { componentKeyPrefix } from '../src/inspect/cluster/snapshot/declared-components.ts';
import { localValueNames, ownValueNames } from './chart-schema.ts';

type Edit = (text: string) => string;

/** The template of the object `KIND/NAME`, with the values and the namespace. */
export function withValues(key: string, text: string): string {
  const [kind = ''] = key.split('/');
  return (edits[key] ?? edits[kind] ?? [])
    .reduce((edited, edit) => edit(edited), text)
    .replaceAll(/(?<=: )lockwarden-system$/gm, '{{ $namespace | quote }}')
    .replaceAll('lockwarden-system', '{{ $namespace }}');
}

/** Each replacement must match, so that a change of the manifests cannot drop a value. */
function replacing(pattern: RegExp, replacement: (found: string) => string): Edit {
  return (text) => {
    if (!pattern.test(text)) throw new Error(`the chart finds no ${String(pattern)} in:\n${text}`);
    return text.replace(pattern, replacement);
  };
}

function listOf(names: readonly string[]): string {
  return `(splitList " " "${names.join(' ')}")`;
}

function onlyIf(condition: string): Edit {
  return (text) => `{{- if ${condition} }}\n${text}{{- end }}\n`;
}

/** The line of a key and all lines below it, with the `if` blocks of components among them. */
function block(indent: number, key: string): RegExp {
  const deeper = ` {${indent + 1},}.*\\n`;
  return new RegExp(
    `^ {${indent}}${key}:\\n(?:${deeper}|\\{\\{- if .*\\n${deeper}|\\{\\{- (?:else|end).*\\n)*`,
    'm',
  );
}

/** Replaces a block by a value, if that is not empty. */
function overridden(indent: number, key: string, value = `.Values.${key}`): Edit {
  const pad = ' '.repeat(indent);
  const own = `${pad}${key}: {{- toYaml . | nindent ${indent + 2} }}`;
  return replacing(
    block(indent, key),
    (found) => `{{- with ${value} }}\n${own}\n{{- else }}\n${found}{{- end }}\n`,
  );
}

/** Adds a value's entries to a map of texts. They replace those that decline injectors, but not Kubernetes' own, which selectors use. */
function extended(indent: number, key: string, value: string): Edit {
  const pad = ' '.repeat(indent + 2);
  const given = `(${value} | default dict)`;
  return replacing(block(indent, key), (found) => {
    const fixed: string[] = [];
    const defaults = found.replaceAll(/^ +(\S+): .*\n/gm, (line, name: string) => {
      if (!name.includes('.kubernetes.io/')) return onlyIf(`not (hasKey ${given} "${name}")`)(line);
      fixed.push(`"${name}"`);
      return line;
    });
    const range = `{{- range $key, $value := omit ${given} ${fixed.join(' ')} }}`;
    return `${defaults}${range}\n${pad}{{ $key | quote }}: {{ include "lockwarden.text" $value }}\n{{- end }}\n`;
  });
}

/** Replaces the default label `release` by the labels of a value, or else by those that a selector of the cluster's Prometheus asks for. */
function selectedBy(selector: string, value: string): Edit {
  const found = `(include "lockwarden.prometheus" (list . ${value}) | fromYaml).${selector}`;
  return replacing(
    /^ {4}release: .*\n/m,
    (
      line,
    ) => `{{- range $key, $value := omit (${value} | default ${found} | default dict) "app.kubernetes.io/name" }}
    {{ $key | quote }}: {{ include "lockwarden.text" $value }}
{{- else }}
${line}{{- end }}
`,
  );
}

const monitorLabels = '(include "lockwarden.serviceMonitor" . | fromYaml).labels';
const priorityClass = '(include "lockwarden.priorityClassName" .)';
const port = 'include "lockwarden.port" .';
const ifPortIsMoved = `{{- if and (not .Values.hostNetwork) (ne (${port}) "9443") }}`;

const deployment: readonly Edit[] = [
  replacing(
    /^\{\{- if .Values.ha \}\}\n {2}replicas/m,
    (found) => `{{- if include "lockwarden.replicaCount" . }}
  replicas: {{ include "lockwarden.replicaCount" . }}
${found.replace('if', 'else if')}`,
  ),
  extended(6, 'annotations', '.Values.podAnnotations'),
  extended(6, 'labels', '.Values.podLabels'),
  overridden(6, 'affinity'),
  overridden(6, 'topologySpreadConstraints'),
  overridden(10, 'resources', 'include "lockwarden.resources" . | fromYaml'),
  replacing(/(?<=(?:containerPort: |hostPort: |value: "))1?9443/g, () => `{{ ${port} }}`),
  replacing(
    /^ {12}- name: POD_NAME\n/m,
    (found) => `${ifPortIsMoved}
            - name: LOCKWARDEN_PORT
              value: "{{ ${port} }}"
{{- end }}
${found}`,
  ),
  replacing(/image: .*/, () => 'image: {{ include "lockwarden.image" . | quote }}'),
  replacing(/(?<=imagePullPolicy: ).*/, (found) => `{{ .Values.image.pullPolicy | default "${found}" }}`),
  replacing(
    /^ {6}priorityClassName: .*/m,
    () => `{{- with ${priorityClass} }}\n      priorityClassName: {{ . | quote }}\n{{- end }}`,
  ),
  replacing(
    /^ {10}env:\n/m,
    (found) => `{{- include "lockwarden.checkMode" . }}
{{- include "lockwarden.checkSettings" . }}
{{- include "lockwarden.checkGlobals" (list . ${listOf(localValueNames)} ${listOf(ownValueNames)}) }}
{{- if and .Values.auditOnly (not (include "lockwarden.ownsNamespace" .)) }}
            - --enforcement=Audit
{{- end }}
{{- range .Values.extraArgs }}
            - {{ . | quote }}
{{- end }}
${found}{{- range $name, $value := .Values.env }}
            - name: {{ $name }}
              value: {{ include "lockwarden.text" $value }}
{{- end }}
`,
  ),
  replacing(
    /^ {6}containers:\n/m,
    (found) => `{{- with .Values.imagePullSecrets | default (.Values.global).imagePullSecrets }}
      imagePullSecrets:
{{- range . }}
        - {{ ternary (dict "name" .) . (kindIs "string" .) | toJson }}
{{- end }}
{{- end }}
{{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
{{- end }}
${found}`,
  ),
  replacing(
    /^ {6}nodeSelector:\n.*\n/m,
    (found) => `${found}{{- with omit (.Values.nodeSelector | default dict) "kubernetes.io/os" }}
        {{- toYaml . | nindent 8 }}
{{- end }}
`,
  ),
];

const networkPolicy: readonly Edit[] = [
  replacing(
    /(?<=^ {2}egress:\n {4}- ports:\n)(?: {8}.*\n)+/m,
    (found) => `{{- range (.Values.networkPolicy).apiServerPorts }}
        - port: {{ int . }}
          protocol: TCP
{{- else }}
${found}{{- end }}
`,
  ),
  replacing(
    /(?<=^ {2}ingress:\n {4}- ports:\n)(?: {8}.*\n)+/m,
    (found) => `${found}${ifPortIsMoved}
        - port: {{ ${port} }}
          protocol: TCP
{{- end }}
{{- with (.Values.networkPolicy).webhookFrom }}
      from: {{- toYaml . | nindent 8 }}
{{- end }}
`,
  ),
  replacing(
    /(?<=kubernetes.io\/metadata.name: )monitoring/,
    (found) =>
      `{{ (include "lockwarden.prometheus" (list . ${monitorLabels}) | fromYaml).namespace | default "${found}" | quote }}`,
  ),
  onlyIf('dig "networkPolicy" "enabled" true .Values.AsMap'),
];

/** Declares the components that are not among the `switches` of tools/chart.ts. */
const declarations: readonly Edit[] = Object.entries({
  'add-ons': '.Values.addOns',
  autopilot: '.Values.autopilot',
  gke: 'or .Values.gke .Values.autopilot',
  monitoring: '(.Values.prometheusRule).enabled',
  'no-flow-control': 'not (include "lockwarden.hasFlowControl" .)',
}).map(([name, condition]) =>
  replacing(
    new RegExp(`(?<=${componentKeyPrefix}${name}: )"false"`),
    () => `"{{ if ${condition} }}true{{ else }}false{{ end }}"`,
  ),
);

const writesStandIn = 'include "lockwarden.writesStandIn" .';

/** By `KIND/NAME`, or by kind. */
const edits: Readonly<Record<string, readonly Edit[]>> = {
  Namespace: [onlyIf('include "lockwarden.ownsNamespace" .')],
  CustomResourceDefinition: [onlyIf('dig "crds" "enabled" true .Values.AsMap')],
  'ClusterRoleBinding/lockwarden': declarations,
  'ClusterRole/lockwarden': [
    replacing(
      /(?<=- validatingadmissionpolicies\n {4}verbs:\n(?: {6}- \w+\n){3}) {6}- update\n/,
      onlyIf(writesStandIn),
    ),
  ],
  // Without a stand-in there is no heartbeat, and Kubernetes 1.37 would look for it at each write of a Lease.
  'ValidatingAdmissionPolicyBinding/lockwarden-stand-in': [
    onlyIf('include "lockwarden.isOn" (list . "stand-in")'),
  ],
  'ValidatingAdmissionPolicy/lockwarden-mode': [
    replacing(/(?<="')Deny(?='")/, () => '{{ include "lockwarden.enforcementFlag" . }}'),
  ],
  Deployment: deployment,
  FlowSchema: [onlyIf('include "lockwarden.hasFlowControl" .')],
  PriorityLevelConfiguration: [onlyIf('include "lockwarden.hasFlowControl" .')],
  NetworkPolicy: networkPolicy,
  ResourceQuota: [
    replacing(/- system-cluster-critical/, () => `- {{ ${priorityClass} }}`),
    onlyIf(`hasPrefix "system-" ${priorityClass}`),
  ],
  ServiceMonitor: [selectedBy('serviceMonitorSelector', monitorLabels)],
  PrometheusRule: [selectedBy('ruleSelector', '.Values.prometheusRule.labels')],
  'ConfigMap/lockwarden-dashboard': [overridden(2, 'labels', '.Values.dashboard.labels')],
};
