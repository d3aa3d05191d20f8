/** The reference page of policy tests, from their schema. `npm run generate` writes it. */
import type { JsonSchema } from '../src/text/input/json-schema.ts';
import { stepActionDescriptions, suiteJsonSchema } from '../src/commands/test/format.ts';
import { code, generatedBy, table, typeOf } from './reference.ts';

/** The fields whose values have a section of their own, with its title and the words before the link. */
const sections: Readonly<Partial<Record<string, readonly [title: string, prefix: string]>>> = {
  lock: ['Lock', ''],
  actors: ['Actor', 'map from name to '],
  tests: ['Test', 'list of '],
  steps: ['Step', 'list of '],
  expect: ['Expectation', '`allow`, `deny`, `warn`, `audit` or '],
};

/** The fields that are explained elsewhere. */
const linkedTypes: Readonly<Partial<Record<string, string>>> = {
  policies: 'list of path or [policy](fields.md)',
  action: '[action](#actions)',
};

/** The alternatives of a value, or of the items of a list or a map. */
function formsOf(schema: JsonSchema): readonly JsonSchema[] {
  const inner = schema.items ?? schema.additionalProperties;
  if (typeof inner === 'object') return formsOf(inner);
  return (schema['anyOf'] as JsonSchema[] | undefined)?.filter(({ type }) => type !== 'null') ?? [schema];
}

function typeText(name: string, field: JsonSchema): string {
  const [title, prefix = ''] = sections[name] ?? [];
  if (title !== undefined) return `${prefix}[${title.toLowerCase()}](#${title.toLowerCase()})`;
  if (field.const !== undefined) return code(field.const);
  if (field.pattern?.includes('ms') === true) return 'duration';
  return (
    linkedTypes[name] ?? ((field['anyOf'] as JsonSchema[] | undefined) ?? [field]).map(typeOf).join(' or ')
  );
}

/** Adds the sections that the rows link to. */
function* rowsOf(schema: JsonSchema, prefix: string, linked: Map<string, JsonSchema>): Generator<string[]> {
  const forms = formsOf(schema);
  for (const [name, field] of new Map(forms.flatMap(({ properties = {} }) => Object.entries(properties)))) {
    const isRequired = forms.every(({ required = [] }) => required.includes(name));
    const [meaning = ''] = (field.description ?? formsOf(field)[0]?.description ?? '').split('\n');
    yield [code(prefix + name), `${typeText(name, field)}${isRequired ? ', required' : ''}`, meaning];
    const [title] = sections[name] ?? [];
    if (title !== undefined) linked.set(title, field);
    else if (!(name in linkedTypes))
      yield* rowsOf(field, `${prefix}${name}${field.items ? '[]' : ''}.`, linked);
  }
}

const runs = `## Which files are read

Given a folder, \`lockwarden test\` runs every \`*.locktest.yaml\` below it, except in hidden folders and \`node_modules\`.

From the files and folders in \`policies\`, a suite takes policies, fences, and those labels of Namespaces that its policies select by.

Kustomizations are not rendered. A suite is invalid if one may change what it reads, for example with a patch or another namespace. Save the output of \`kubectl kustomize FOLDER\`, and name that file instead. This concerns the kustomizations in the suite's folders, and the nearest one beside or above each of its files. Overlays elsewhere and remote resources are not looked at. If a folder has other policies than its kustomization lists, you get a warning.

## Runs in a cluster

With \`--cluster\`, each test runs in new namespaces called \`locktest-…\`, which stand for those that the suite names. The run fills them with ServiceAccounts, pods that never start, and copies of the suite's policies that cover only these namespaces. If your cluster demands labels on namespaces, give them in \`namespaces[].labels\`.

The run marks its namespaces with labels on lockwarden's own namespace, so you need the permission to patch that. In a marked namespace, lockwarden applies neither the cluster's policies nor audit-only. It leaves the writes there out of logs, alerts, \`locks\`, \`ui\` and \`status\`. Expressions and messages use the namespace's name from the suite, as they would in production.

The run deletes its namespaces, policies and labels at the end. If it is killed, delete the namespaces \`locktest-…\` yourself. Otherwise their marks expire ten minutes after the planned end of the run. lockwarden then treats them as ordinary namespaces, and the next run deletes them.

The tests of one suite run at the same time. Several suites run together, in rounds of 16 tests. If the cluster makes a test fail in such a round, the test runs again without the other suites. If the cluster causes a failure, for example because lockwarden is suspended, the report says so first.

\`--scale 0.2\` multiplies all times and leases by 0.2. If a test would have another result at that speed, it gets a larger factor, up to 1. The report shows the factor of each test that was sped up.`;

export function suiteReference(): string {
  const parts = [
    '# Format of policy tests',
    generatedBy('src/commands/test/format.ts'),
    '[Policy tests](policy-tests.md) explains how to write and run a suite. An *actor* is a pod or a user that writes to the lock. A duration is a number with a unit: `500ms`, `15s`, `1m30s`.',
  ];
  const linked = new Map([['Suite', suiteJsonSchema]]);
  for (const [title, schema] of linked)
    parts.push(`## ${title}`, table(['field', 'type', 'meaning'], [...rowsOf(schema, '', linked)]));
  const rows = Object.entries(stepActionDescriptions).map(([name, meaning]) => [code(name), meaning]);
  return `${[...parts, '## Actions', table(['action', 'what the actor does'], rows), runs].join('\n\n')}\n`;
}
