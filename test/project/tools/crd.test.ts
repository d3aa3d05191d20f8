import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { clusterPolicyDefinition, lockPolicyDefinition } from '../../../src/policy/api.ts';
import { buildCrd } from '../../../tools/schemas/crd.ts';
import type { JsonSchema } from '../../../src/text/input/json-schema.ts';
import { fileSchemaOf } from '../../../tools/schemas/editor.ts';
import { parsePolicy } from '../../../src/policy/policy.ts';
import { generated } from '../../../tools/generate.ts';
import { files, read } from '../style/tree.ts';
import { rejections } from '../../support/policy/rejections.ts';
import { structuralSchemaOf } from '../../../tools/schemas/structural.ts';

const kinds = [lockPolicyDefinition, clusterPolicyDefinition];

/** Every schema below `schema`, with its path. */
function* walk(schema: JsonSchema, path: string): Generator<readonly [string, JsonSchema]> {
  yield [path, schema];
  for (const [name, property] of Object.entries(schema.properties ?? {}))
    yield* walk(property, `${path}.${name}`);
  if (schema.items !== undefined) yield* walk(schema.items, `${path}[]`);
  if (typeof schema.additionalProperties === 'object') yield* walk(schema.additionalProperties, `${path}{}`);
}

function validationsOf(kind: (typeof kinds)[number]) {
  return [...walk(structuralSchemaOf(kind), '')].flatMap(([path, schema]) => {
    const validations = (schema['x-kubernetes-validations'] ?? []) as { rule: string; message: string }[];
    return validations.map((each) => ({ ...each, kind: kind.kind, path }));
  });
}

describe('the generated output', () => {
  it('is up to date', async () => {
    const texts = await generated();
    const theirs = [
      ...files('docs/{reference/commands.md,reference/fields.md,reference/test-format.md,*.schema.json}'),
      ...files('manifests/{base,components/*}/{stand-in,anchor,crd}.yaml'),
      'manifests/components/add-ons/policy.yaml',
      'charts/lockwarden/values.schema.json',
      ...files('manifests/{crds,schemas,reference}/*'),
    ].filter((path) => !path.endsWith('/kustomization.yaml'));
    expect(theirs.sort()).toEqual([...texts.keys()].sort());
    for (const [path, text] of texts) expect(read(path), `run \`npm run generate\` for ${path}`).toBe(text);
  });

  it('is what `kubectl apply -k manifests/crds` applies', () => {
    const { resources } = parse(read('manifests/crds/kustomization.yaml')) as { readonly resources: unknown };
    const crds = files('manifests/crds/lockwarden.dev_*.yaml').map((path) => path.split('/').at(-1));
    expect(crds).toHaveLength(2);
    expect(resources).toEqual(crds);
  });

  it.each(kinds)('contains the CRD of $kind', async (policyKind) => {
    const text = (await generated()).get(`manifests/crds/lockwarden.dev_${policyKind.plural}.yaml`);
    expect(parse(text ?? '')).toEqual(buildCrd(policyKind));
  });
});

describe.each(kinds)('the schema of $kind', (policyKind) => {
  const structural = structuralSchemaOf(policyKind);
  const schemas = [...walk(structural, '')];

  it('describes every field', () => {
    const fields = schemas.filter(([path]) => /\.\w+$/u.test(path));
    expect(fields.length).toBeGreaterThan(40);
    for (const [path, { description }] of fields)
      if (path !== '.metadata') expect(description, path).toMatch(/[.)]$/u);
  });

  /** SOURCE: https://kubernetes.io/docs/reference/kubernetes-api/extend-resources/custom-resource-definition-v1/ (JSONSchemaProps) */
  it('has nothing that a CRD may not have', () => {
    const allowed = new Set([
      ...['description', 'type', 'format', 'enum', 'default', 'pattern', 'required', 'properties', 'items'],
      ...['minimum', 'minLength', 'maxLength', 'minItems', 'maxItems', 'additionalProperties'],
      ...['nullable', 'x-kubernetes-map-type', 'x-kubernetes-preserve-unknown-fields'],
      ...['x-kubernetes-list-type', 'x-kubernetes-list-map-keys', 'x-kubernetes-validations'],
    ]);
    for (const [path, schema] of schemas) {
      for (const keyword of Object.keys(schema)) expect(allowed, path).toContain(keyword);
      expect(typeof schema.type, path).toBe('string');
      expect(schema.additionalProperties, path).not.toBe(false);
    }
  });

  it('has bounds on every text and every list', () => {
    const boundless = schemas.filter(([path, schema]) => {
      if (!path.startsWith('.spec')) return false;
      if (schema.type === 'array') return schema['maxItems'] === undefined;
      return schema.type === 'string' && schema.enum === undefined && schema['maxLength'] === undefined;
    });
    expect(boundless.map(([path]) => path)).toEqual([]);
  });

  it('has no default in `spec`, where it would override what is inherited', () => {
    const withDefaults = schemas.filter(([, schema]) => schema['default'] !== undefined);
    expect(withDefaults.map(([path]) => path)).toEqual(['.status']);
  });

  it('uses only existing fields in CEL', () => {
    const paths = schemas.map(([path]) => path);
    for (const { path, rule } of validationsOf(policyKind))
      for (const [, field = ''] of rule.matchAll(/\bself((?:\.(?!exists|all|contains)\w+)+)/gu))
        expect(paths, rule).toContain(`${path}${field}`);
  });
});

describe('a rule in CEL', () => {
  it('has a test case', () => {
    // The rules for edits need a stored policy, and are tried in test/integration/scope.test.ts.
    const ofNew = kinds
      .flatMap(validationsOf)
      .filter(({ rule }) => !rule.includes('oldSelf') || rule.includes('oldSelf.hasValue'));
    const all = ofNew.map(({ kind, path, message }) => `${kind}${path}: ${message}`);
    const tried = rejections.map(
      ({ kind, field, message }) => `${kind}.${field.replaceAll(/\[\d+\]/gu, '[]')}: ${message}`,
    );
    expect(new Set(tried)).toEqual(new Set(all));
  });

  it.each(rejections.filter(({ harmless }) => harmless !== true))(
    'agrees with parsePolicy: $kind, $name',
    ({ kind, spec }) => {
      const ref = { kind, namespace: kind === 'LockPolicy' ? 'team' : '', name: 'p' };
      expect(parsePolicy({ ref, generation: 1, spec }).ok).toBe(false);
    },
  );
});

describe('the schema for editors', () => {
  const accepts = (kind: (typeof kinds)[number], object: object): boolean =>
    z.fromJSONSchema(fileSchemaOf(kind) as z.core.JSONSchema.JSONSchema).safeParse(object).success;
  const policy = (change: object = {}): object => ({
    apiVersion: 'lockwarden.dev/v1alpha1',
    kind: 'LockPolicy',
    metadata: { name: 'p', namespace: 'team', labels: { team: 'a' } },
    spec: { match: { names: ['orders-*'] }, rules: [{ reason: 'TransitionsOdd', enforcement: 'Deny' }] },
    ...change,
  });

  it('accepts a policy', () => {
    expect(accepts(lockPolicyDefinition, policy())).toBe(true);
  });

  it.each([
    [{ namespaces: ['*'] }, true],
    [{ namespaceSelector: { matchLabels: { stage: 'lab' } } }, true],
    [{ namespaceSelector: { matchExpressions: [] } }, false],
    [{ names: ['orders'] }, false],
    [undefined, false],
  ])('accepts a ClusterLockPolicy with the match %j: %s', (match, isAccepted) =>
    expect(accepts(clusterPolicyDefinition, policy({ kind: 'ClusterLockPolicy', spec: { match } }))).toBe(
      isAccepted,
    ),
  );

  it.each<[string, object]>([
    ['another kind', { kind: 'ClusterLockPolicy' }],
    ['another version', { apiVersion: 'lockwarden.dev/v1' }],
    ['an unknown field at the top', { specs: {} }],
    ['an unknown field of metadata', { metadata: { nam: 'p' } }],
    ['an unknown field of spec', { spec: { enforcment: 'Deny' } }],
    ['an unknown field in a list', { spec: { conditions: [{ name: 'a', expression: 'true', when: 'x' }] } }],
    ['a field of the other kind', { spec: { match: { namespaces: ['team'] } } }],
    ['an unknown enum value', { spec: { enforcement: 'Block' } }],
    ['no duration', { spec: { tolerance: '1 s' } }],
    ['no spec', { spec: undefined }],
  ])('marks %s', (_, change) => expect(accepts(lockPolicyDefinition, policy(change))).toBe(false));
});
