import { describe, expect, it } from 'vitest';
import { listAt, objectAt, type JsonObject } from '../../../../src/general/json.ts';
import { metadataNameOf } from '../../../../src/webhook/registration/admission-paths.ts';
import { anchorObjects } from '../../../../src/webhook/registration/anchors.ts';
import type { FenceEntry, LockFence } from '../../../../src/extras/fences/api.ts';
import { fenceObjects } from '../../../../src/extras/fences/objects.ts';
import { fence } from '../../../support/extras/fences/fence.ts';
import { admissionObjectPathOf } from '../../../support/paths.ts';

const fenceOf = (...writes: FenceEntry[]): LockFence => ({ ...fence, writes });
const specOf = (object: JsonObject | undefined): JsonObject => objectAt(object, 'spec');

const plain = fenceOf({ resources: ['configmaps'] }, { apiGroups: ['apps'], resources: ['*'] });
const narrow = fenceOf(
  { resources: ['configmaps'], namespaces: ['team'] },
  { resources: ['secrets'], objects: { app: 'operator' } },
);

it.each([
  ['a fence', fenceObjects(plain, 'lockwarden-system')],
  ['a fence with selectors', fenceObjects(narrow, 'lockwarden-system')],
  ['the validating anchor', anchorObjects('Validating')],
  ['the mutating anchor', anchorObjects('Mutating')],
])('%s is bound to a Lease, and fails open', (_, [policy = {}, ...bindings]) => {
  const paramKind = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease' };
  const paramRef = { parameterNotFoundAction: 'Allow' };
  expect(specOf(policy)).toMatchObject({ failurePolicy: 'Ignore', paramKind });
  for (const binding of bindings)
    expect(specOf(binding)).toMatchObject({ policyName: metadataNameOf(policy), paramRef });
  expect(new Set(bindings.map(metadataNameOf)).size).toBe(bindings.length);
});

it.each(['Validating', 'Mutating'] as const)('the %s anchor has two objects', (type) => {
  const start = `/apis/admissionregistration.k8s.io/v1/${type.toLowerCase()}admission`;
  const paths = [`${start}policies/lockwarden-anchor`, `${start}policybindings/lockwarden-anchor`];
  expect(anchorObjects(type).map(admissionObjectPathOf)).toEqual(paths);
});

describe('a fence', () => {
  it('protects resources with their subresources, and never Leases and Events', () => {
    const { resourceRules, excludeResourceRules } = objectAt(
      specOf(fenceObjects(plain, 'lockwarden-system')[0]),
      'matchConstraints',
    );
    expect(resourceRules).toMatchObject([
      { apiGroups: [''], resources: ['configmaps', 'configmaps/*'] },
      { apiGroups: ['apps'], resources: ['*/*'] },
    ]);
    expect(excludeResourceRules).toMatchObject([
      { apiGroups: ['coordination.k8s.io'], resources: ['leases', 'leasecandidates'], operations: ['*'] },
      { apiGroups: ['', 'events.k8s.io'], resources: ['events'], operations: ['*'] },
      { apiGroups: [''], resources: ['serviceaccounts/token'], operations: ['*'] },
    ]);
  });

  it('has one binding, or one for each entry if any has selectors', () => {
    expect(fenceObjects(plain, 'lockwarden-system')).toHaveLength(2);
    const [, first, second] = fenceObjects(narrow, 'lockwarden-system');
    expect(specOf(first)['matchResources']).toMatchObject({
      resourceRules: [{ resources: ['configmaps', 'configmaps/*'] }],
      namespaceSelector: {
        matchExpressions: [{ key: 'kubernetes.io/metadata.name', operator: 'In', values: ['team'] }],
      },
    });
    expect(specOf(second)['matchResources']).toMatchObject({
      objectSelector: { matchLabels: { app: 'operator' } },
    });
  });

  it.each([
    [undefined, ['Deny', 'Audit']],
    ['Warn', ['Warn', 'Audit']],
    ['Audit', ['Audit']],
  ] as const)('with enforcement %s has the actions %j', (enforcement, actions) => {
    const [, binding] = fenceObjects(
      {
        ...plain,
        ...(enforcement !== undefined && { enforcement }),
      },
      'lockwarden-system',
    );
    expect(listAt(specOf(binding), 'validationActions')).toEqual(actions);
  });
});

it.each([
  [['*', 'pods'], ['*/*']],
  [
    ['pods', 'pods'],
    ['pods', 'pods/*'],
  ],
])('the resources %j become a rule that the API server accepts', (resources, expected) =>
  expect(specOf(fenceObjects(fenceOf({ resources }), 'lockwarden-system')[0])).toMatchObject({
    matchConstraints: { resourceRules: [{ resources: expected }] },
  }),
);
