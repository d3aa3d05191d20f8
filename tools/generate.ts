/**
 * `npm run generate`: writes the CRDs, the JSON Schemas, the admission policy manifests, the reference pages, the Grafana dashboard, the PrometheusRule
 * and the list of JSON keys. Tests check that the committed files are up to date.
 */
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parse, stringify } from 'yaml';
import { addOnPolicy } from '../src/policy/add-ons.ts';
import { apiGroup, apiVersion, clusterPolicyDefinition, lockPolicyDefinition } from '../src/policy/api.ts';
import { lockFenceKind } from '../src/extras/fences/api.ts';
import { buildCrd, fenceColumns, type CustomResourceDefinition } from './schemas/crd.ts';
import { fileSchemaOf } from './schemas/editor.ts';
import { rejectionRecordJsonSchema } from './schemas/record.ts';
import { suiteJsonSchema } from '../src/commands/test/format.ts';
import type { JsonObject } from '../src/general/json.ts';
import { anchorObjects } from '../src/webhook/registration/anchors.ts';
import { noOpStandInObjects } from '../src/features/stand-in/policies.ts';
import { defaultAdmissionObjects } from './admission.ts';
import { explained } from './admission/explain.ts';
import { sentences } from './admission/sentences.ts';
import { valuesSchema } from './chart-schema.ts';
import { formatJson, formatYaml } from './format.ts';
import { dashboard } from './monitoring/dashboard.ts';
import { prometheusRule } from './monitoring/prometheus-rule.ts';
import { commandReference, fieldReference } from './reference.ts';
import { suiteReference } from './suite-reference.ts';

const root = fileURLToPath(new URL('..', import.meta.url));
const header =
  '# Generated from src/policy/api.ts or src/extras/fences/api.ts by `npm run generate`. Do not edit.\n';

const standInHeader = `# Admission policies that protect Leases while lockwarden is down. They reject nothing until the leader fills them in, as
# ../reference/admission.yaml shows. Their bindings confine them to Leases, and lockwarden may only read those.
# INVARIANT: this file has no field that the leader changes, so \`kubectl apply\` never reverts the leader's writes.
# Generated from tools/admission.ts by \`npm run generate\`. Do not edit.
`;
const referenceHeader = `# For reading only: do not apply this file. It has the webhooks and the stand-in of a default installation, as the leader fills them in.
# Only the CA bundle is left out. docs/reference/outages.md#what-intercepts-writes explains each part.
# The expressions have the same syntax trees as the leader's, which have more brackets and no indentation. To read them:
# - A line that begins with an operator belongs to the lines of the same indentation. Deeper lines bind tighter.
# - \`a.?b.orValue(c)\` is the field b of a, or c if it is missing. \`[value].exists(name, ...)\` gives a name to a value.
# - A stamp is the time that the API server writes into an entry of managedFields. \`'f:x' in m.?fieldsV1...\` means that the entry m owns x.
# - A time that may be unknown is a list: of one timestamp, or empty.
# Generated from tools/admission.ts by \`npm run generate\`. Do not edit.
`;
const anchorHeader = `# This policy matches nothing. It keeps API servers watching Leases when other policies are deleted.
# Generated from src/webhook/registration/anchors.ts by \`npm run generate\`. Do not edit.
`;

/** Bindings come first, so that deleting in this order never leaves a binding without its policy. */
async function admissionManifest(header: string, objects: readonly JsonObject[]): Promise<string> {
  const texts = objects
    .toReversed()
    .map((object) => stringify(object, { lineWidth: 110, aliasDuplicateObjects: false }));
  return formatYaml(header + texts.join('---\n'));
}

async function crdManifest(crd: CustomResourceDefinition): Promise<string> {
  const text = stringify(crd, { sortMapEntries: true, lineWidth: 110, aliasDuplicateObjects: false });
  return formatYaml(header + text);
}

function addOnManifest(): Promise<string> {
  const { ref, spec } = addOnPolicy;
  return formatYaml(`# Covers kube-system, except the locks of the control plane and those that are taken early by design.
# Generated from src/policy/add-ons.ts by \`npm run generate\`. Do not edit.
${stringify({ apiVersion, kind: ref.kind, metadata: { name: ref.name }, spec })}`);
}

/** The generated files: their texts by path in the checkout. */
export async function generated(): Promise<ReadonlyMap<string, string>> {
  const files = new Map<string, string>();
  files.set('manifests/components/fences/crd.yaml', await crdManifest(buildCrd(lockFenceKind, fenceColumns)));
  const policyKinds = [lockPolicyDefinition, clusterPolicyDefinition];
  for (const kind of policyKinds)
    files.set(`manifests/crds/${apiGroup}_${kind.plural}.yaml`, await crdManifest(buildCrd(kind)));
  for (const kind of [...policyKinds, lockFenceKind])
    files.set(`manifests/schemas/${kind.kind.toLowerCase()}.json`, await formatJson(fileSchemaOf(kind)));
  files.set('charts/lockwarden/values.schema.json', await formatJson(valuesSchema));
  files.set('manifests/base/stand-in.yaml', await admissionManifest(standInHeader, noOpStandInObjects));
  files.set(
    'manifests/reference/admission.yaml',
    await formatYaml(referenceHeader + explained(defaultAdmissionObjects(), sentences).join('---\n')),
  );
  files.set('manifests/components/add-ons/policy.yaml', await addOnManifest());
  const anchors = {
    'manifests/base/anchor.yaml': anchorObjects('Validating'),
    'manifests/components/mutating-anchor/anchor.yaml': anchorObjects('Mutating'),
  };
  for (const [path, objects] of Object.entries(anchors))
    files.set(path, await admissionManifest(anchorHeader, objects));
  files.set('manifests/schemas/locktest.json', await formatJson(suiteJsonSchema));
  files.set('docs/review-record.schema.json', await formatJson(rejectionRecordJsonSchema));
  files.set('docs/reference/fields.md', fieldReference());
  files.set('docs/reference/test-format.md', suiteReference());
  files.set('docs/reference/commands.md', commandReference());
  return files;
}

/** The generated files of manifests/monitoring. */
export async function monitoring(): Promise<ReadonlyMap<string, string>> {
  const folder = 'manifests/monitoring';
  const rules = parse(await readFile(join(root, folder, 'rules.yaml'), 'utf8')) as { groups: unknown[] };
  const ruleHeader = `# Generated from ${folder}/rules.yaml by \`npm run generate\`. Do not edit.\n`;
  const yaml = stringify(prometheusRule(rules), { lineWidth: 110 });
  return new Map([
    [`${folder}/prometheus-rule.yaml`, await formatYaml(ruleHeader + yaml)],
    [`${folder}/dashboard.json`, await formatJson(dashboard())],
  ]);
}

/** The list of JSON keys. Its modules are loaded late, because the tests that import this file do not need TypeScript. */
async function keyList(): Promise<readonly [string, string]> {
  const { readSource } = await import('./interface/source.ts');
  const { outputKeys, outputKeysPath } = await import('./interface/output-keys.ts');
  return [outputKeysPath, `${outputKeys(readSource()).join('\n')}\n`];
}

if (import.meta.main) {
  for (const [path, text] of [...(await generated()), ...(await monitoring()), await keyList()]) {
    await mkdir(dirname(join(root, path)), { recursive: true });
    await writeFile(join(root, path), text);
    console.log(path);
  }
}
