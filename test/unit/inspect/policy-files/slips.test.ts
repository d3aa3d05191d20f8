/** The webhook rejects a policy or a fence with an unknown or blank field, and `lint` finds the same in its file. */
import { describe, expect, it } from 'vitest';
import { lastAppliedKey } from '../../../../src/core/last-applied.ts';
import { lintFenceManifests } from '../../../../src/extras/fences/lint.ts';
import { reviewFence } from '../../../../src/extras/fences/replica/review.ts';
import { checkedFenceKind } from '../../../../src/extras/fences/slips.ts';
import { lint } from '../../../../src/inspect/policy-files/lint.ts';
import { PolicyAdmissionLinter } from '../../../../src/features/lint/replica/policy-review.ts';
import { apiVersion } from '../../../../src/policy/api.ts';
import { withoutNulls } from '../../../../src/policy/applied-slips.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import type { AdmissionRequest } from '../../../../src/webhook/judge/review.ts';
import { manifestsIn } from '../../../../src/text/input/manifests.ts';

const namespaceOf = (kind: string) => (kind === 'ClusterLockPolicy' ? '' : 'team');

function manifestOf(kind: string, spec: object, metadata: object = {}) {
  const namespace = namespaceOf(kind) || undefined;
  return { apiVersion, kind, metadata: { namespace, name: 'a', ...metadata }, spec };
}

/** What `kubectl apply` sends: only the annotation still has the fields without a value. */
function appliedOf(kind: string, spec: object, metadata: object = {}) {
  const annotations = { [lastAppliedKey]: JSON.stringify(manifestOf(kind, spec)) };
  return manifestOf(kind, withoutNulls(spec) as object, { annotations, ...metadata });
}

function errorsOf(object: { kind: string }, oldObject: { spec: object } | null = null): readonly string[] {
  const { kind } = object;
  const store = new PolicyStore('own');
  const ref = { kind, namespace: namespaceOf(kind), name: 'a' };
  const linter = new PolicyAdmissionLinter({
    store,
    ownNamespace: 'own',
    monotonicMs: () => 0,
    locksIn: () => [],
    holdingOf: () => null,
    hasAccount: () => null,
  });
  linter.kinds.set('LockFence', { fields: checkedFenceKind, review: reviewFence });
  return linter.review({ ...ref, kind: { kind }, object, oldObject } as AdmissionRequest).errors;
}

function findingsOf(kind: string, spec: object, rest: object = {}) {
  const files = [{ name: 'a.yaml', text: JSON.stringify({ ...manifestOf(kind, spec), ...rest }) }];
  return (kind === 'LockFence' ? lintFenceManifests(manifestsIn(files)) : lint(files, 'own')).findings;
}

const fence = { lock: 'a', candidates: { serviceAccount: 'a' }, writes: [{ resources: ['configmaps'] }] };
const fenceWith = (fields: object) => ({ ...fence, writes: [{ resources: ['configmaps'], ...fields }] });

describe.each([
  ['LockFence', 'enforcement', { ...fence, enforcement: null }],
  ['LockFence', 'candidates.workload', { ...fence, candidates: { serviceAccount: 'a', workload: null } }],
  ['LockFence', 'writes[0].namespaces', fenceWith({ namespaces: null })],
  ['LockFence', 'writes[0].objects.app', fenceWith({ objects: { app: null, tier: 'a' } })],
  ['LockPolicy', 'match', { match: null }],
  ['LockPolicy', 'match.names', { match: { names: null, kinds: ['Lease'] } }],
  ['LockPolicy', 'enforcement', { enforcement: null }],
  ['LockPolicy', 'leaseDuration.max', { leaseDuration: { min: '10s', max: null } }],
  ['ClusterLockPolicy', 'match.namespaces', { match: { namespaces: null } }],
  [
    'ClusterLockPolicy',
    'match.namespaceSelector.matchLabels.team',
    { match: { namespaceSelector: { matchLabels: { team: null, stage: 'test' } } } },
  ],
])('a %s whose %s has no value', (kind, field, spec) => {
  it.each([manifestOf, appliedOf])('is rejected (%#)', (objectOf) =>
    expect(errorsOf(objectOf(kind, spec))).toEqual([
      expect.stringContaining(`spec.${field}: it has no value`),
    ]),
  );

  it('is an error for `lint`', () => {
    const message: unknown = expect.stringContaining(`${field}\` has no value`);
    expect(findingsOf(kind, spec)).toMatchObject([{ rule: 'BlankField', severity: 'error', message }]);
  });
});

it('an unknown field of a fence is rejected, with the nearest right one', () => {
  expect(errorsOf(manifestOf('LockFence', fence))).toEqual([]);
  expect(errorsOf(manifestOf('LockFence', { ...fence, enforcment: 'Warn' }))).toEqual([
    'spec.enforcment: unknown field (did you mean `enforcement`?)',
  ]);
});

it.each([
  ['spec.writes[0].namespaces', fenceWith({ namespaces: [] })],
  ['spec.lock', { ...fence, lock: null }],
])('`lint` names the invalid field %s of a fence', (field, spec) =>
  expect(findingsOf('LockFence', spec)[0]?.message).toContain(`${field}\``),
);

it.each([
  ['LockPolicy', { enforcement: 'Audit' }],
  ['LockFence', fence],
])('`lint` refuses the export of an invalid %s', (kind, spec) => {
  const metadata = { namespace: 'team', name: 'a', generation: 2 };
  const exported = (reason: string) => ({
    metadata,
    status: { observedGeneration: 2, conditions: [{ reason }] },
  });
  expect(findingsOf(kind, spec, exported('InForce'))).toEqual([]);
  expect(findingsOf(kind, spec, exported('Invalid'))).toMatchObject([{ rule: 'InvalidExport' }]);
});

it.each([
  ['LockPolicy', 'spec.match.names:orders', { match: { kinds: ['Lease'], 'names:orders': null } }],
  ['LockPolicy', 'spec.tolerence', { tolerence: null }],
  ['LockFence', 'spec.writes[0].namespace', fenceWith({ namespace: null })],
])('a %s is rejected if kubectl has removed the unknown field %s', (kind, field, spec) =>
  expect(errorsOf(appliedOf(kind, spec))).toEqual([expect.stringContaining(`${field}: unknown field`)]),
);

it('Velero cannot restore a policy whose blank field kubectl has removed', () => {
  const labels = { 'velero.io/restore-name': 'a' };
  expect(errorsOf(appliedOf('LockPolicy', { match: { names: null } }, { labels }))).toHaveLength(1);
});

describe.each([
  ['LockPolicy', { enforcement: 'Audit' }],
  ['LockFence', fence],
])('the applied export of an invalid %s', (kind, spec) => {
  const status = { observedGeneration: 2, conditions: [{ reason: 'Invalid' }] };
  const exported = { ...manifestOf(kind, spec, { generation: 2 }), status };
  const annotations = { [lastAppliedKey]: JSON.stringify(exported) };

  it('is not created', () =>
    expect(errorsOf(manifestOf(kind, spec, { generation: 1, annotations }))).toEqual([
      expect.stringContaining('the export of an invalid object'),
    ]));

  it('can correct its object', () =>
    expect(errorsOf(manifestOf(kind, spec, { generation: 3, annotations }), exported)).toEqual([]));
});

describe('a write passes', () => {
  const kind = 'ClusterLockPolicy';
  const blank = { match: { namespaces: null } };

  it.each([{}, { match: {} }, { match: { namespaces: ['*'] } }, { message: null }])('with %j', (spec) =>
    expect(errorsOf(appliedOf(kind, spec))).toEqual([]),
  );

  it('that leaves the spec of an invalid policy alone', () => {
    const invalid = manifestOf(kind, { enforcment: 'Audit' }, { generation: 3 });
    expect(errorsOf(invalid, invalid)).toEqual([]);
    expect(errorsOf(manifestOf(kind, invalid.spec, { generation: 4 }), invalid)).toHaveLength(1);
  });

  it('that leaves an old annotation with a blank field behind', () => {
    const old = appliedOf(kind, blank, { generation: 1 });
    const edited = { ...appliedOf(kind, blank, { generation: 2 }), spec: { ...old.spec, message: 'new' } };
    expect(errorsOf(edited, old)).toEqual([]);
  });

  it('that copies the annotation of another object', () =>
    expect(errorsOf(appliedOf(kind, blank, { name: 'child' }))).toEqual([]));
});
