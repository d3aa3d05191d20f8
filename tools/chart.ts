/** Generates the Helm chart from the kustomize base. Each component's changes to the base become `if` blocks that a value enables. */
import { globSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { objectAt, stringAt } from '../src/api-server/json.ts';
import { version } from '../src/version.ts';
import { changesOf, type Change } from './line-diff.ts';
import { objectsWith, root } from './render.ts';

/** Components by the value that enables them. `kube-system` is missing: it is a policy, whose CRD does not exist before the installation. */
export const switches: Readonly<Record<string, string>> = {
  auditOnly: 'audit-only',
  ha: 'ha',
  hostNetwork: 'host-network',
  openshift: 'openshift',
  certManager: 'cert-manager',
  failover: 'failover',
  fences: 'fences',
  readApi: 'read-api',
  serviceMonitor: 'service-monitor',
  mutatingAnchor: 'mutating-anchor',
};

const header = 'Generated from manifests/ by `npm run render`. Do not edit.';
const folder = 'charts/lockwarden';

/** The generated files: their texts by path in the checkout. */
export async function renderedChart(): Promise<ReadonlyMap<string, string>> {
  const base = await linesWith([]);
  const variants = new Map<string, ReadonlyMap<string, readonly string[]>>();
  for (const [value, component] of Object.entries(switches))
    variants.set(value, await linesWith([component]));
  const files = new Map([
    [`${folder}/Chart.yaml`, `# ${header}\n` + stringify(description(), { singleQuote: true })],
  ]);
  for (const key of new Set([base, ...variants.values()].flatMap((objects) => [...objects.keys()]))) {
    const [kind = ''] = key.split('/');
    const own = base.get(key) ?? [];
    const objectVariants = new Map([...variants].map(([value, objects]) => [value, objects.get(key) ?? []]));
    const changes = conditionalChanges(own, objectVariants);
    const path = `${folder}/templates/${kind.replace(/\B[A-Z]/g, '-$&').toLowerCase()}.yaml`;
    files.set(path, (files.get(path) ?? `{{- /* ${header} */ -}}\n`) + forHelm(kind, template(own, changes)));
  }
  return files;
}

function description(): object {
  return {
    apiVersion: 'v2',
    name: 'lockwarden',
    description: 'Makes the API server refuse takeovers that break leader election',
    type: 'application',
    version: version(),
    appVersion: version(),
    kubeVersion: '>=1.30.0-0',
  };
}

/** The YAML of each object, by kind and name. */
async function linesWith(components: readonly string[]): Promise<ReadonlyMap<string, readonly string[]>> {
  const objects = await objectsWith(components);
  return new Map(
    objects.map((object) => {
      const text = stringify(object, { lineWidth: 0, aliasDuplicateObjects: false, sortMapEntries: true });
      if (text.includes('{{')) throw new Error('the manifests contain `{{`, which Helm would expand');
      const key = `${stringAt(object, 'kind')}/${stringAt(objectAt(object, 'metadata'), 'name')}`;
      return [key, `---\n${text}`.trimEnd().split('\n')];
    }),
  );
}

/** A change, and the values that switch it on. */
interface ConditionalChange extends Change {
  readonly values: string[];
}

/** The changes of all components, from top to bottom. */
function conditionalChanges(
  base: readonly string[],
  variants: ReadonlyMap<string, readonly string[]>,
): readonly ConditionalChange[] {
  const changes = new Map<string, ConditionalChange>();
  for (const [value, lines] of variants) {
    for (const change of changesOf(base, lines)) {
      const key = JSON.stringify(change);
      const conditional = changes.get(key) ?? { ...change, values: [] };
      conditional.values.push(`.Values.${value}`);
      changes.set(key, conditional);
    }
  }
  return [...changes.values()].sort((one, other) => one.start - other.start);
}

/** The base, with an `if` around each change. */
function template(base: readonly string[], changes: readonly ConditionalChange[]): string {
  const text: string[] = [];
  let at = 0;
  for (const { start, end, lines, values } of changes) {
    const replaced = base.slice(start, end);
    if (start < at) throw new Error(`components change the same lines differently:\n${replaced.join('\n')}`);
    const condition = values.length === 1 ? values.join() : `(or ${values.join(' ')})`;
    const branches =
      lines.length === 0
        ? [`{{- if not ${condition} }}`, ...replaced]
        : [
            `{{- if ${condition} }}`,
            ...lines,
            ...(replaced.length === 0 ? [] : ['{{- else }}', ...replaced]),
          ];
    text.push(...base.slice(at, start), ...branches, '{{- end }}');
    at = end;
  }
  return [...text, ...base.slice(at), ''].join('\n');
}

/** Adds Helm's annotations and the user's values. Each replacement must match, so that a change of the manifests cannot drop a value. */
function forHelm(kind: string, text: string): string {
  const replace = (from: RegExp | string, to: string): void => {
    const changed = text.replace(from, () => to);
    if (changed === text) throw new Error(`the chart finds no ${String(from)} in the ${kind}`);
    text = changed;
  };
  // `helm uninstall` must not delete policies of users with their CRDs, nor the anchor (docs/decisions/0012-dead-mans-switch.md).
  if (kind === 'CustomResourceDefinition' || text.includes('component: anchor')) {
    if (!text.includes('  annotations:\n')) replace('metadata:\n', 'metadata:\n  annotations:\n');
    replace('  annotations:\n', '  annotations:\n    helm.sh/resource-policy: keep\n');
  }
  if (kind === 'Namespace') {
    // A release in lockwarden's own namespace cannot own it.
    text = `{{- if ne .Release.Namespace "lockwarden-system" }}
${text}{{- else if .Values.auditOnly }}
{{- fail "auditOnly is a label of the namespace: install into another one, such as default, or label lockwarden-system yourself (docs/install.md)" }}
{{- end }}
`;
  }
  if (kind === 'Deployment') {
    replace(/image: .*/, 'image: {{ include "lockwarden.image" . }}');
    replace(
      /^ {10}env:\n/m,
      `          env:
            {{- range $name, $value := .Values.env }}
            - name: {{ $name }}
              value: {{ $value | quote }}
            {{- end }}
`,
    );
    replace(
      /^ {6}containers:\n/m,
      `      {{- with pick .Values "imagePullSecrets" "nodeSelector" "tolerations" }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      containers:
`,
    );
  }
  return text;
}

if (import.meta.main) {
  const files = await renderedChart();
  for (const old of globSync(`${folder}/templates/*.yaml`, { cwd: root })) await rm(join(root, old));
  for (const [path, text] of files) await writeFile(join(root, path), text);
  console.log(`${folder}: ${files.size} files`);
}
