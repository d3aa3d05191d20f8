/**
 * Measures what one tenant can cost a replica: `node bench/tenants.ts [objects] [filter]`. Each case fills one namespace with
 * 1,000 objects, in which some fields have their largest or costliest values. Times are CPU times in milliseconds.
 *
 *   read     reading all objects, as at a start
 *   heap     what stays in memory, in MiB
 *   change   the leader's work after one more change: the webhook configuration and the stand-in
 *   idle     the same when nothing has changed
 *   review   the warnings for one more object
 *   lock     the settings of a lock with a new name, and its conditions
 */
import '../test/support/cut-off.ts';
import type { KubeClient } from '../src/kube-client/client.ts';
import { emptyLockRecord } from '../src/core/lock.ts';
import { reasonDescriptions } from '../src/core/reasons.ts';
import { FenceQuota } from '../src/extras/fences/limits.ts';
import { listFences } from '../src/extras/fences/replica/listed.ts';
import { fenceObjects } from '../src/extras/fences/objects.ts';
import { builtInResources } from '../src/extras/fences/resources.ts';
import { PolicyAdmissionLinter } from '../src/features/lint/replica/policy-review.ts';
import type { AdmissionRequest } from '../src/webhook/judge/review.ts';
import { checkReelection } from '../src/enforcing/reelection.ts';
import { classifyNamespaces } from '../src/policy/classes.ts';
import type { PolicyRef } from '../src/policy/policy-ref.ts';
import { PolicyStore } from '../src/policy/store.ts';
import { standInScopeOf } from '../src/features/stand-in/scope-of-policies.ts';
import { collectedHeapBytes } from '../test/support/heap.ts';
import { writeResult } from './support/result.ts';

const [count = '1000', filter = ''] = process.argv.slice(2);
const own = 'lockwarden-system';
const lock = { kind: 'Lease', namespace: 'team', name: 'a'.repeat(253) } as const;

const times = <T>(length: number, make: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => make(index));
/** 64 different texts of a length. They differ at their end, which makes comparisons slow. */
const texts = (id: number, length: number, many = 64): string[] =>
  times(many, (index) => `${id}-${index}`.padStart(length, 'a'));
const conditions = (expression: string, many = 16): object[] =>
  times(many, (index) => ({ name: `c${index}`, expression, message: 'm'.repeat(256) }));
const ones = `[${times(60, () => '1').join()}]`;
const wide = times(74, () => '1==1').join('&&');
const rules = (id: number): object[] =>
  Object.keys(reasonDescriptions).map((reason) => ({
    reason,
    enforcement: id % 2 === 0 ? 'Deny' : 'Warn',
  }));
const scalars = (id: number): object => ({
  enforcement: 'Deny',
  profile: id % 2 === 0 ? 'Strict' : 'Compatible',
  tolerance: `${id}ms`,
  leaseDuration: { min: `${id}ms`, max: '999999h999999h' },
  deletion: 'Deny',
  failurePolicy: id % 2 === 0 ? 'Fail' : 'Ignore',
  inspectRenewals: id % 2 === 0,
  deadHolder: { action: 'Record', container: String(id).padStart(63, 'c') },
  message: String(id).padStart(256, 'm'),
});
/** No name matches, so that every name is compared with every policy. */
const excluding = (names: readonly string[]): object => ({
  inspectRenewals: true,
  failurePolicy: 'Fail',
  match: { names, excludeNames: ['*'] },
});

const policyCases: Readonly<Record<string, (id: number) => object>> = {
  'scalar fields': scalars,
  rules: (id) => ({ rules: rules(id) }),
  'match.names': (id) => excluding(texts(id, 251).map((name) => `*${name}*`)),
  'match.names, full': (id) => ({ ...scalars(id), match: { names: [`${id}`, lock.name] } }),
  'match.names, overlapping': (id) => ({ ...scalars(id), match: { names: ['*', `${id}`] } }),
  'match.names, many stars': (id) => excluding([`${'*a'.repeat(120)}*${id}`]),
  'match.names, crossing': (id) => ({
    match: { names: [id % 2 === 0 ? `${id}-*` : `*-${id}`] },
    exempt: { users: texts(id, 8, 32) },
  }),
  'match.excludeNames, crossing': (id) => ({
    ...scalars(id),
    match: id < 44 ? { excludeNames: [id % 2 === 0 ? `${id}x*` : `*y${id}`] } : {},
  }),
  // No lock has the options, so that the search for one tries every overlap.
  'match.excludeNames, options off': (id) =>
    id === 0
      ? excluding(['app-*'])
      : { ...scalars(2 * id + 1), match: id < 100 ? { excludeNames: [id < 4 ? `*y${id}` : `${id}`] } : {} },
  'match.names, interleaving': (id) => ({
    ...scalars(id),
    match: { names: [`*a${id}*b${id}*c${id}*d${id}*`] },
  }),
  'match.excludeNames and rules': (id) => ({
    ...scalars(id),
    rules: rules(id),
    match: { excludeNames: texts(id, 8, 8) },
  }),
  'match.excludeNames': (id) => ({ ...scalars(id), match: { excludeNames: texts(id, 8, 8) } }),
  'candidates.serviceAccounts': (id) => ({ candidates: { serviceAccounts: texts(id, 506) } }),
  exempt: (id) => ({ exempt: { users: texts(id, 256), groups: texts(id, 256) } }),
  'conditions, many': () => ({
    conditions: times(16, (index) => ({ name: `c${index}`, expression: 'true' })),
  }),
  'conditions, wide': () => ({ conditions: conditions(wide) }),
  'conditions, slow': () => ({ conditions: conditions(`${ones}.all(a,${ones}.all(b,a==b))`) }),
  'conditions, invalid': () => ({ conditions: conditions(`[1]${'.map(x,{x:x})'.repeat(24)}.size()>0`) }),
  'candidates.holderExpression': () => ({ candidates: { holderExpression: wide } }),
};

const selector = (id: number): object => ({
  matchLabels: Object.fromEntries(texts(id, 63).map((key) => [key, key])),
  matchExpressions: texts(id, 63, 8).map((key) => ({ key, operator: 'NotIn', values: texts(id, 63) })),
});

/** Only administrators write these, and they have no limits. */
const clusterCases: Readonly<Record<string, (id: number) => object>> = {
  'match.namespaces': (id) => ({
    match: { namespaces: texts(id, 63), excludeNamespaces: texts(id + 1, 63) },
  }),
  'match.namespaceSelector': (id) => ({ match: { namespaceSelector: selector(id) } }),
  floor: (id) => ({ floor: { enforcement: 'Deny', rules: rules(id), toleranceMax: '1s' } }),
};

const fenceCases: Readonly<Record<string, (id: number) => object[]>> = {
  'one entry': () => [{ resources: ['configmaps'], namespaces: ['team'] }],
  'other namespaces': () => times(32, () => ({ resources: ['*'], namespaces: ['other'] })),
  'all lists': (id) =>
    times(4, () => ({
      apiGroups: texts(id, 253, 32),
      resources: texts(id, 253, 32),
      namespaces: texts(id, 63, 32),
    })),
  objects: (id) => [
    { resources: ['pods'], objects: Object.fromEntries(texts(id, 63, 500).map((key) => [key, key])) },
  ],
};

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

function timed(work: () => unknown): number {
  const before = cpuMs();
  work();
  return Math.round(10 * (cpuMs() - before)) / 10;
}

function heapMiB(): number {
  return collectedHeapBytes() / 2 ** 20;
}

/** As it comes from the API server, without strings that share memory. */
const received = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

const holding = {
  record: { ...emptyLockRecord, holder: 'a-0', leaseDurationMs: 15_000 },
  requester: { username: 'u', groups: [], pod: null },
  clockBehindMs: 0,
};

function timeReview(store: PolicyStore, kind: string, spec: unknown): number {
  const facts = { store, ownNamespace: own, monotonicMs: cpuMs, hasAccount: () => true };
  const reviewer = new PolicyAdmissionLinter({
    ...facts,
    locksIn: () => times(100, () => lock),
    holdingOf: () => holding,
  });
  const request = {
    kind: { kind },
    namespace: 'team',
    name: 'new',
    object: { spec },
    oldObject: null,
  } as AdmissionRequest;
  return timed(() => reviewer.review(request));
}

function measurePolicies(kind: PolicyRef['kind'], specOf: (id: number) => object, floor?: object): object {
  const before = heapMiB();
  const store = new PolicyStore(own);
  store.putNamespace('team', {});
  if (floor !== undefined)
    store.put({
      ref: { kind: 'ClusterLockPolicy', namespace: '', name: 'floor' },
      generation: 1,
      spec: floor,
    });
  const put = (id: number): number => {
    const ref = { kind, namespace: kind === 'LockPolicy' ? 'team' : '', name: String(id).padStart(253, '0') };
    const spec = received(specOf(id));
    return timed(() => store.put({ ref, generation: 1, spec }));
  };
  const read = Math.round(times(Number(count), put).reduce((sum, ms) => sum + ms));
  const classes = (): unknown => [
    classifyNamespaces(store, ['Lease'], own),
    classifyNamespaces(store, ['ConfigMap', 'Endpoints'], own),
  ];
  const change = timed(() => [classes(), standInScopeOf(store, own)]);
  const idle = timed(classes);
  const heap = Math.round(heapMiB() - before);
  const judge = timed(() => {
    const effective = store.effectiveFor(lock);
    return effective && checkReelection(lock, holding, effective);
  });
  const review = timeReview(store, kind, received(specOf(Number(count) + 1)));
  return {
    inForce: store.inForceIn(kind === 'LockPolicy' ? 'team' : '').length,
    read,
    heap,
    change,
    idle,
    review,
    lock: judge,
  };
}

async function measureFences(writesOf: (id: number) => object[]): Promise<object> {
  const specOf = (id: number): object => ({
    lock: 'a'.repeat(253),
    candidates: { serviceAccount: 'a'.repeat(253) },
    writes: writesOf(id),
  });
  const itemOf = (id: number): object => ({
    metadata: { namespace: 'team', name: `f${id}`, resourceVersion: '1' },
    spec: specOf(id),
  });
  const pages = times(Math.ceil(Number(count) / 100), (page) =>
    JSON.stringify(times(100, (index) => itemOf(100 * page + index))),
  );
  const request: KubeClient['request'] = ({ query }) => {
    const page = Number(query?.['continue'] ?? 0);
    const metadata = { resourceVersion: '1', continue: page + 1 < pages.length ? String(page + 1) : '' };
    return Promise.resolve({
      status: 200,
      dateMs: null,
      warnings: [],
      body: { metadata, items: JSON.parse(pages[page] ?? '') as unknown },
    });
  };
  const before = heapMiB();
  const startedAt = cpuMs();
  const listed =
    (await listFences({ request } as KubeClient, () => false, new AbortController().signal)).get('team') ??
    [];
  const allowance = new FenceQuota(builtInResources);
  const kept = listed.flatMap(({ content }) =>
    'lock' in content && allowance.add(content) === null ? [fenceObjects(content, 'lockwarden-system')] : [],
  );
  const read = Math.round(cpuMs() - startedAt);
  const heap = Math.round(heapMiB() - before);
  const review = timeReview(new PolicyStore(own), 'LockFence', specOf(0));
  // The length of the pages is used here, so that they are in memory at both measurements.
  return { inForce: kept.length, of: listed.length, pages: pages.length, read, heap, review };
}

const results: Record<string, object> = {};
const selected = <T>(kind: string, cases: Readonly<Record<string, T>>): (readonly [string, T])[] =>
  Object.entries(cases)
    .map(([name, value]) => [`${kind} ${name}`, value] as const)
    .filter(([name]) => name.includes(filter));
for (const [name, specOf] of selected('LockPolicy', policyCases))
  results[name] = measurePolicies('LockPolicy', specOf);
const floor = {
  floor: { enforcement: 'Deny', exemptions: 'Allowed' },
  match: { names: times(32, (id) => `${id}*`) },
};
for (const [name, specOf] of selected('under a floor:', policyCases))
  results[name] = measurePolicies('LockPolicy', specOf, floor);
for (const [name, specOf] of selected('ClusterLockPolicy', clusterCases))
  results[name] = measurePolicies('ClusterLockPolicy', specOf);
for (const [name, writesOf] of selected('LockFence', fenceCases))
  results[name] = await measureFences(writesOf);
console.table(results, ['inForce', 'read', 'heap', 'change', 'idle', 'review', 'lock']);
await writeResult('tenants', { objects: Number(count), cases: results });
