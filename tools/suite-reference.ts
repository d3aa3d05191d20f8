/** The reference page of policy tests, from their schema. `npm run generate` writes it. */
import type { JsonSchema } from '../src/text/input/json-schema.ts';
import { stepActionDescriptions, suiteJsonSchema } from '../src/commands/test/format.ts';
import { block, code, generatedBy, table, typeOf } from './reference.ts';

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

const exampleSuite = `apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
policies:
  - apiVersion: lockwarden.dev/v1alpha1
    kind: LockPolicy
    metadata: { name: oncall }
    spec: { exempt: { users: [dana] } }
lock: { start: { holder: leader } }
actors: { leader: {}, dana: { user: dana } }
tests:
  - name: dana may take a live lock
    steps:
      - { at: 5s, actor: dana, action: takeOver, expect: warn }`;

export function suiteReference(): string {
  const parts = [
    '# Format of policy tests',
    generatedBy('src/commands/test/format.ts'),
    'A suite of [policy tests](../policy-tests.md) has policies, a lock, and *actors*: the pods or users that write to the lock.',
    block(exampleSuite, 'yaml'),
    'A duration is a number with the unit `ms`, `s`, `m`, `h` or `d`, or several of them: `500ms`, `1m30s`, `2d`. Those in a policy have no `d`, even if the policy stands in the suite.',
  ];
  const linked = new Map([['Suite', suiteJsonSchema]]);
  for (const [title, schema] of linked)
    parts.push(`## ${title}`, table(['field', 'type', 'meaning'], [...rowsOf(schema, '', linked)]));
  const rows = Object.entries(stepActionDescriptions).map(([name, meaning]) => [code(name), meaning]);
  return `${[...parts, '## Actions', table(['action', 'what the actor does'], rows)].join('\n\n')}\n`;
}
