/** `review --may-enforce` after generated weeks of edits, removals, labels, restarts and writes, against a plain model of the policies. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { MayEnforceReport } from '../../../../src/commands/review/may-enforce.ts';
import type { NotedChecks } from '../../../../src/features/summary/summary.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import { cases } from '../../../support/effort.ts';
import { NotingReplica } from '../../../support/policy/noting-replica.ts';
import { afterRollout, ago, install, policyRefOf, time, week } from './support/installation.ts';

interface Spec {
  readonly deletion?: 'Deny' | 'Tombstone';
  readonly staleRenewTime?: 'Deny' | 'Delay';
  readonly tolerance?: '0s' | '5s';
  readonly inspectRenewals?: true;
}

/** The policies of the model, the least specific first. */
const matches = {
  all: { match: { namespaces: ['*'] } },
  tier: { match: { namespaceSelector: { matchLabels: { tier: 'a' } } } },
  'team/own': {},
};
type Name = keyof typeof matches;
const names = Object.keys(matches) as Name[];

/** Whether each kind of write would be rejected under some settings. A write that would not be leaves no record. */
const isRejected = {
  deletion: ({ deletion }: Spec) => deletion === 'Deny',
  'stale takeover': ({ staleRenewTime }: Spec) => staleRenewTime === 'Deny',
  'takeover 3 s early': ({ tolerance }: Spec) => tolerance !== '5s',
  'takeover 0.5 s early': ({ tolerance }: Spec) => tolerance === '0s',
  'foreign renewal': ({ inspectRenewals }: Spec) => inspectRenewals === true,
};
type Write = keyof typeof isRejected;
const writes = Object.keys(isRejected) as Write[];

const specs: fc.Arbitrary<Spec> = fc.record(
  {
    deletion: fc.constantFrom('Deny', 'Tombstone'),
    staleRenewTime: fc.constantFrom('Deny', 'Delay'),
    tolerance: fc.constantFrom('0s', '5s'),
    inspectRenewals: fc.constant(true),
  },
  { requiredKeys: [] },
);

type Change = { readonly policy: Name; readonly spec: Spec | null } | { readonly isLabelled: boolean };
const changes: fc.Arbitrary<Change> = fc.oneof(
  fc.record({ policy: fc.constantFrom(...names), spec: fc.option(specs, { freq: 3 }) }),
  fc.record({ isLabelled: fc.boolean() }),
);

/** How a change reaches the summary. A replica that is killed has seen it, but has not saved it. */
const fates = ['saved', 'saved', 'saved', 'during an outage', 'before a kill', 'in a rollout'] as const;
const steps = fc.record({ change: changes, fate: fc.constantFrom(...fates) });

class Cluster {
  readonly policies = new Map<Name, Spec>();
  isLabelled = false;

  get labels(): Record<string, string> {
    return this.isLabelled ? { tier: 'a' } : {};
  }

  get objects(): Record<string, object> {
    return Object.fromEntries(
      [...this.policies].map(([name, spec]) => [name, { ...matches[name], ...spec }]),
    );
  }

  /** The writes that enforcing would reject now. */
  get rejected(): readonly Write[] {
    const applying = names.filter((name) => name !== 'tier' || this.isLabelled);
    const settings = Object.assign({}, ...applying.map((name) => this.policies.get(name))) as Spec;
    return writes.filter((write) => isRejected[write](settings));
  }

  apply(change: Change): void {
    if ('isLabelled' in change) this.isLabelled = change.isLabelled;
    else if (change.spec === null) this.policies.delete(change.policy);
    else this.policies.set(change.policy, change.spec);
  }

  /** Brings a replica's store up to date, as its watches would. */
  showTo(store: PolicyStore): PolicyStore {
    for (const name of ['kube-system', 'lockwarden-system']) store.putNamespace(name, {});
    store.putNamespace('team', this.labels);
    const { objects } = this;
    for (const name of names) {
      store.delete(policyRefOf(name));
      if (name in objects) store.put({ ref: policyRefOf(name), generation: 1, spec: objects[name] });
    }
    return store;
  }
}

type Step = typeof steps extends fc.Arbitrary<infer T> ? T : never;

/** Plays a history. Between its steps, clients make every write that passes without a record. */
function play(before: readonly Change[], during: readonly Step[]) {
  const cluster = new Cluster();
  for (const change of before) cluster.apply(change);
  const startReplica = (minutes: number) =>
    new NotingReplica(cluster.showTo(new PolicyStore('lockwarden-system')), ago(minutes));
  let replica = startReplica(2 * week);
  let checks: NotedChecks | undefined = replica.save(undefined);
  const unrecorded = new Set<Write>();
  let hasGained = false;
  for (const [index, { change, fate }] of during.entries()) {
    const minutes = 1_000 - 10 * index;
    const passing = writes.filter((write) => !cluster.rejected.includes(write));
    for (const write of passing) unrecorded.add(write);
    cluster.apply(change);
    hasGained ||= passing.some((write) => cluster.rejected.includes(write));
    if (fate !== 'during an outage') {
      cluster.showTo(replica.store);
      replica.look(ago(minutes));
    }
    const next = fate === 'saved' ? replica : startReplica(minutes - 1);
    if (fate === 'in a rollout') {
      replica.look(ago(minutes - 2));
      checks = replica.save(checks);
    }
    replica = next;
    checks = replica.save(checks);
  }
  replica.look(ago(2));
  return { cluster, checks: replica.save(checks), unrecorded, hasGained };
}

async function answerFor(
  cluster: Cluster,
  checks: NotedChecks | undefined,
): Promise<MayEnforceReport['answer']> {
  // Each policy looks old, so only the notes can show a change.
  const old = names.map((name) => [name, { creationTimestamp: time(3 * week) }] as const);
  const metadata = { ...Object.fromEntries(old), team: { labels: cluster.labels } };
  const { review } = await install({ ...afterRollout({ checks }), policies: cluster.objects, metadata });
  const { out } = await review({ mayEnforce: true, namespace: 'team', output: 'json' });
  return (JSON.parse(out) as MayEnforceReport).answer;
}

it('after a yes, enforcing would have rejected none of the writes, and a week without a gain gets its yes', async () => {
  const answers = new Set<string>();
  const property = fc.property(
    fc.array(changes),
    fc.array(steps, { maxLength: 4 }),
    async (before, during) => {
      const { cluster, checks, unrecorded, hasGained } = play(before, during);
      const answer = await answerFor(cluster, checks);
      answers.add(answer);
      if (answer === 'yes') expect(cluster.rejected.filter((write) => unrecorded.has(write))).toEqual([]);
      const wasAllSeen = during.every(({ fate }) => fate === 'saved' || fate === 'in a rollout');
      if (wasAllSeen) expect(answer).toBe(hasGained ? 'not known' : 'yes');
    },
  );
  const teamDropsTombstone: [Change[], Step[]] = [
    [
      { policy: 'all', spec: { deletion: 'Deny' } },
      { policy: 'team/own', spec: { deletion: 'Tombstone' } },
    ],
    [{ change: { policy: 'team/own', spec: {} }, fate: 'saved' }],
  ];
  await fc.assert(property, { numRuns: cases(150), examples: [teamDropsTombstone] });
  expect(answers).toEqual(new Set(['yes', 'not known']));
});

it('a change that no replica has saved yet is no reason for a yes', async () => {
  const { cluster, checks } = play([], []);
  cluster.apply({ policy: 'team/own', spec: { deletion: 'Deny' } });
  expect(await answerFor(cluster, checks)).toBe('not known');
});

it.each([
  ['before its first lock', false, 'yes'],
  ['after its first lock', true, 'not known'],
])('a new namespace gets a policy %s', async (_, hasLock, expected) => {
  const cluster = new Cluster();
  const replica = new NotingReplica(new PolicyStore('lockwarden-system'), ago(2 * week));
  cluster.showTo(replica.store);
  replica.look(ago(61));
  if (hasLock) replica.tracker.lockAppeared('team', ago(61));
  cluster.apply({ policy: 'team/own', spec: { inspectRenewals: true } });
  cluster.showTo(replica.store);
  replica.tracker.lockAppeared('team', ago(60));
  replica.look(ago(2));
  expect(await answerFor(cluster, replica.save(undefined))).toBe(expected);
});

it('the flag --inspect-renewals is a gain', async () => {
  const { cluster, checks } = play([], []);
  const store = cluster.showTo(new PolicyStore('lockwarden-system', 'Deny', { inspectsAll: true }));
  expect(await answerFor(cluster, new NotingReplica(store, ago(1)).save(checks))).toBe('not known');
});
