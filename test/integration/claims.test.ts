/**
 * Compares what `explain`, `status` and the conditions of policies claim with what real thefts do, in both directions: first while a replica
 * runs, then while the stand-in is awake. Each theft gets a lock of its own.
 */
import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';

import { createKubeClient } from '../../src/kube-client/client.ts';
import { loadKubeconfig } from '../../src/kube-client/login/kubeconfig.ts';
import { processIo } from '../../src/commands/cli/io.ts';
import { garbageCollectorUser } from '../../src/core/holder/identity.ts';
import type { LockKind } from '../../src/core/lock.ts';
import type { ViolationReason } from '../../src/core/reasons.ts';
import type { LockExplanation } from '../../src/commands/explain/explanation.ts';
import { readLockExplanation } from '../../src/commands/explain/read-explanation.ts';
import type { ProtectionState } from '../../src/features/protection/protection.ts';
import { theftMethodsFor, type TheftMethod } from '../../src/features/protection/thefts.ts';
import { listAt, textAt, type JsonObject } from '../../src/general/json.ts';
import type { LockPolicySpec } from '../../src/policy/api.ts';
import { failureOf, microTime, Namespace, withMetadata, withRecord } from '../support/kube-client/cluster.ts';
import { createTestNamespace } from '../support/identities.ts';
import { Installation, patience } from './support/installation.ts';
import { createPolicy, getObject, ownNamespace } from './support/requests.ts';
import { untilShared } from './support/shared-lock.ts';
import { readStatusReport } from './support/status-report.ts';

vi.setConfig({ testTimeout: 180_000 });

interface Case {
  readonly state: ProtectionState;
  readonly kind?: LockKind;
  readonly spec?: () => LockPolicySpec;
  /** Who holds the lock, and who steals it. Default: two pods of one ServiceAccount. */
  readonly holder?: 'outsider' | 'node';
  readonly thief?: 'outsider';
  readonly isUntracked?: true;
  readonly hasLabels?: true;
  readonly clockMs?: number;
  readonly seconds?: number;
  /** The claim for the time while lockwarden is down. Default: `Switch`. */
  readonly whileDown?: LockExplanation['whileDown'];
}

const mild = (reason: ViolationReason) => (): LockPolicySpec => ({
  rules: [{ reason, enforcement: 'Audit' }],
});
const account = (name: string): string => `system:serviceaccount:${namespace}:${name}`;

const cases: Readonly<Record<string, Case>> = {
  plain: { state: 'Enforcing' },
  configmap: { state: 'Enforcing', kind: 'ConfigMap', whileDown: 'Nothing' },
  endpoints: { state: 'Enforcing', kind: 'Endpoints', whileDown: 'Nothing' },
  warn: { state: 'WarningOnly', spec: () => ({ enforcement: 'Warn' }), whileDown: 'Nothing' },
  'mild-release': { state: 'Partial', spec: mild('ForeignRelease') },
  'mild-recreation': { state: 'Partial', spec: mild('PrematureRecreation') },
  'mild-timing': { state: 'Partial', spec: mild('StrippedTiming') },
  'mild-record': { state: 'Partial', kind: 'ConfigMap', spec: mild('StrippedRecord'), whileDown: 'Nothing' },
  'no-pod': { state: 'Partial', holder: 'outsider' },
  'no-pod-no-deletion': { state: 'Partial', holder: 'outsider', spec: () => ({ deletion: 'Deny' }) },
  'no-pod-condition': {
    state: 'Partial',
    holder: 'outsider',
    spec: () => ({ conditions: [{ name: 'wait', expression: "lease.state != 'live'" }] }),
  },
  node: { state: 'Partial', holder: 'node', kind: 'Endpoints', whileDown: 'Nothing' },
  'exempt-peers': {
    state: 'WarningOnly',
    spec: () => ({ exempt: { users: [account('operator')] } }),
    whileDown: 'Nothing',
  },
  'exempt-outsider': { state: 'Enforcing', spec: () => ({ exempt: { users: [account('outsider')] } }) },
  // The exemption and the tolerance of its neighbours must not open this one.
  neighbour: { state: 'Enforcing', thief: 'outsider' },
  tolerant: { state: 'Nothing', seconds: 10, spec: () => ({ tolerance: '10s' }), whileDown: 'Nothing' },
  'short-neighbour': { state: 'Enforcing', seconds: 10 },
  'slow-clock': { state: 'Enforcing', clockMs: -900_000 },
  'slow-clock-labels': { state: 'Enforcing', clockMs: -900_000, hasLabels: true, whileDown: 'Nothing' },
  untracked: { state: 'Enforcing', isUntracked: true, whileDown: 'Nothing' },
};

interface Actor {
  readonly locks: Namespace;
  readonly identity: string;
}

let installation: Installation;
let namespace: string;
let actors: Readonly<Record<'leader' | 'peer' | 'outsider', Actor>>;
const policies = new Map<string, string>();
/** The garbage collector deletes for any thief who adds an owner that does not exist. */
let collector: Namespace;
let count = 0;

beforeAll(async () => {
  installation = await Installation.start();
  const { client, controlPlane } = installation.cluster;
  const team = await createTestNamespace(controlPlane.kubeconfig, 'claims');
  namespace = team.name;
  await Promise.all(['operator', 'outsider'].map((name) => team.serviceAccount(name)));
  const actor = ({ config }: Awaited<ReturnType<typeof team.unbound>>, host: string): Actor => ({
    locks: new Namespace(createKubeClient(config), namespace),
    identity: `${host}_${randomUUID()}`,
  });
  const first = 'operator-7d4b9c8f6d-bcdfg';
  const second = 'operator-7d4b9c8f6d-hjklm';
  actors = {
    leader: actor(await team.pod(first, 'operator'), first),
    peer: actor(await team.pod(second, 'operator'), second),
    outsider: actor(await team.unbound('outsider'), 'laptop'),
  };
  const impersonate = { user: garbageCollectorUser, groups: ['system:masters'] };
  collector = new Namespace(
    createKubeClient(loadKubeconfig({ file: controlPlane.kubeconfig }), { impersonate }),
    namespace,
  );
  for (const [name, { spec }] of Object.entries(cases))
    policies.set(
      name,
      await createPolicy(client, { namespace, name }, { ...spec?.(), match: { names: [`${name}.*`] } }),
    );
  const last = `lockpolicy/${namespace}/${Object.keys(cases).at(-1) ?? ''}`;
  await installation.replicas.replicas[0]!.process.untilLine(
    'lock policy in force',
    ({ policy }) => policy === last,
  );
}, 180_000);

afterAll(async () => {
  for (const { locks } of Object.values(actors)) locks.client.close();
  collector.client.close();
  await installation[Symbol.asyncDispose]();
});

const plurals = { Lease: 'leases', ConfigMap: 'configmaps', Endpoints: 'endpoints' } as const;

/** A lock of one case, and the writes to it. */
class Lock {
  readonly #case: Case;
  readonly #holder: Actor;
  readonly #plural: (typeof plurals)[LockKind];
  readonly ref: { readonly kind: LockKind; readonly namespace: string; readonly name: string };
  #held: JsonObject = {};

  constructor(name: string, each: Case) {
    this.#case = each;
    this.ref = { kind: each.kind ?? 'Lease', namespace, name: `${name}.${(count += 1)}` };
    this.#plural = plurals[this.ref.kind];
    const holders = { outsider: actors.outsider, node: { ...actors.leader, identity: 'node-1' } };
    this.#holder = each.holder === undefined ? actors.leader : holders[each.holder];
  }

  async hold(): Promise<this> {
    if (this.#case.isUntracked) await this.#holder.locks.post(this.#plural, this.ref.name, { spec: {} });
    else await this.#create(this.#holder, this.#case.clockMs);
    await this.renew();
    return this;
  }

  renew(): Promise<unknown> {
    this.#held = this.#claimOf(this.#holder, this.#case.clockMs);
    return this.#write(this.#holder, this.#held);
  }

  /** Resolves to whether the theft passes. */
  async steal(way: TheftMethod): Promise<boolean> {
    const thief = actors[this.#case.thief ?? 'peer'];
    const held = this.#held;
    const take = () => this.#write(thief, this.#claimOf(thief));
    const remove = (locks: Namespace) => locks.delete(this.#plural, this.ref.name);
    const strip = (object: JsonObject) => withMetadata(object, { annotations: {} });
    const steps: Partial<Record<TheftMethod, readonly (() => Promise<unknown>)[]>> = {
      Take: [take],
      EmptyAndTake: [() => this.#write(thief, { ...held, holderIdentity: '' }), take],
      ShortenAndTake: [() => this.#write(thief, { ...held, leaseDurationSeconds: 1 }), take],
      DeleteAndCreate: [() => remove(thief.locks).catch(() => remove(collector)), () => this.#create(thief)],
      StripTimesAndTake: [() => this.#write(thief, { holderIdentity: held['holderIdentity'] }), take],
      StripRecordAndTake: [() => thief.locks.put(this.#plural, this.ref.name, strip), take],
    };
    for (const step of steps[way] ?? expect.unreachable(way)) {
      const failure = await failureOf(step());
      if (failure === null) continue;
      expect(failure.message).toContain('[lockwarden ');
      return false;
    }
    return true;
  }

  #claimOf({ identity }: Actor, clockMs = 0): JsonObject {
    return {
      holderIdentity: identity,
      leaseDurationSeconds: this.#case.seconds ?? 600,
      renewTime: microTime(clockMs),
    };
  }

  #with(object: JsonObject, record: JsonObject): JsonObject {
    return this.ref.kind === 'Lease'
      ? { ...object, spec: record }
      : withRecord(object, JSON.stringify(record));
  }

  #create(actor: Actor, clockMs?: number): Promise<unknown> {
    const metadata = this.#case.hasLabels ? { labels: { app: 'operator' } } : {};
    return actor.locks.post(
      this.#plural,
      this.ref.name,
      this.#with({ metadata }, this.#claimOf(actor, clockMs)),
    );
  }

  #write({ locks }: Actor, record: JsonObject): Promise<unknown> {
    return locks.put(this.#plural, this.ref.name, (object) => this.#with(object, record));
  }
}

const scope = () => ({
  client: installation.cluster.client,
  clock: processIo().clock,
  namespace,
  ownNamespace,
});

/** Waits for `expected`, because the canary and the heartbeat take their time. Then tries every theft, each on a lock that `hold` makes. */
async function compare(hold: () => Promise<Lock>, expected: Partial<LockExplanation>): Promise<void> {
  const first = await hold();
  const { gaps } = await vi.waitFor(async () => {
    await first.renew();
    const explanation = await readLockExplanation(scope(), first.ref);
    expect(explanation).toMatchObject(expected);
    return explanation;
  }, patience);
  const passed: TheftMethod[] = [];
  for (const way of theftMethodsFor(first.ref)) if (await (await hold()).steal(way)) passed.push(way);
  expect(passed.toSorted()).toEqual(gaps.flatMap(({ ways }) => ways).sort());
}

/** Until the holder's pod is shared, `explain` says `Partial` of any lock. And only the watch can date a renewal by a wrong clock. */
async function holdWatched(name: string, each: Case): Promise<Lock> {
  const { client } = installation.cluster;
  const lock = await new Lock(name, each).hold();
  await untilShared(client, lock.ref);
  // A watch keeps the order, so it shows the renewal before a later Lease.
  if (each.clockMs !== undefined)
    await untilShared(client, (await new Lock('later', { state: 'Enforcing' }).hold()).ref);
  return lock;
}

function untilCondition(policy: string, type: string, expected: RegExp): Promise<void> {
  return vi.waitFor(async () => {
    const object = await getObject(installation.cluster.client, policies.get(policy) ?? '');
    const found = listAt(object, 'status', 'conditions').find((each) => textAt(each, 'type') === type);
    expect(['status', 'reason', 'message'].map((key) => textAt(found, key)).join(' ')).toMatch(expected);
  }, patience);
}

describe('while a replica runs', () => {
  test('status says that a cluster with an ordinary controller is protected', async () => {
    await new Lock('plain', { state: 'Enforcing' }).hold();
    await vi.waitFor(
      async () => expect(await readStatusReport(scope())).toMatchObject({ protected: true }),
      patience,
    );
  });

  test.for(Object.entries(cases))('exactly the thefts that explain names pass: %s', ([name, each]) =>
    compare(() => holdWatched(name, each), { protection: each.state, whileDown: each.whileDown ?? 'Switch' }),
  );

  test('explain names the exempt, although no candidate is among them', async () => {
    const { ref } = await new Lock('exempt-outsider', cases['exempt-outsider']!).hold();
    await vi.waitFor(async () => {
      const { protection, exception } = await readLockExplanation(scope(), ref);
      expect([protection, exception]).toEqual(['Enforcing', expect.stringContaining('outsider')]);
    }, patience);
  });

  test('status and the conditions name the same causes', async () => {
    const { protection } = await readStatusReport(scope());
    expect(protection.answer).toBe('partly');
    expect(protection.exposed.map(({ cause }) => cause)).toEqual(
      expect.arrayContaining(['Exempt', 'HolderUnknown', 'MildRule', 'SharedIdentity']),
    );
    await untilCondition('plain', 'Enforcing', /^True Enforcing/);
    await untilCondition('exempt-outsider', 'Enforcing', /^True Enforcing/);
    await untilCondition('mild-release', 'Enforcing', /^False Partial .*ForeignRelease/);
    await untilCondition('neighbour', 'StandIn', /^True Switch/);
    await untilCondition(
      'slow-clock-labels',
      'StandIn',
      /^False Nothing .*renew time is older than the holder’s last write.*correct its clock/,
    );
  });

  test('the apply warns of a rule that needs another setting', async () => {
    const spec = { rules: [{ reason: 'LiveLockDeleted', enforcement: 'Deny' }] };
    const body = {
      apiVersion: 'lockwarden.dev/v1alpha1',
      kind: 'LockPolicy',
      metadata: { name: 'idle' },
      spec,
    };
    const path = '/apis/lockwarden.dev/v1alpha1/namespaces/default/lockpolicies';
    const { warnings } = await installation.cluster.client.request({
      method: 'POST',
      path,
      body,
      query: { dryRun: 'All' },
    });
    expect(warnings.join()).toContain('only records without `deletion: Deny`');
  });
});

describe('while lockwarden is down', () => {
  beforeAll(async () => {
    await installation.killReplicas();
    const probe = await installation.hold('default');
    await installation.untilRejected('default', probe, 'lockwarden is down');
    // No replica acts on these two changes, so they must change no claim.
    const { client } = installation.cluster;
    await client.request({ method: 'DELETE', path: policies.get('warn') ?? '' });
    await createPolicy(
      client,
      { namespace, name: 'late' },
      { match: { names: ['plain.*'] }, failurePolicy: 'Fail' },
    );
  }, 180_000);

  test.for(Object.entries(cases))('exactly the thefts that explain names pass: %s', ([name, each]) => {
    const { whileDown = 'Switch' } = each;
    return compare(() => new Lock(name, each).hold(), {
      protection: whileDown === 'Switch' ? 'StandInOnly' : 'Nothing',
      whileDown,
    });
  });
});
