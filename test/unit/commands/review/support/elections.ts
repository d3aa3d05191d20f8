/** Clients that are elected in turn under some policies, by the real `decide`, and what a replica records of that. */
import * as fc from 'fast-check';
import { expect } from 'vitest';
import { decide } from '../../../../../src/core/decide.ts';
import type { Enforcement } from '../../../../../src/core/reasons.ts';
import { policiesHashOf } from '../../../../../src/enforcing/enforced.ts';
import { needsTolerance } from '../../../../../src/features/summary/replica/plug-in.ts';
import type { Decision } from '../../../../../src/core/decision.ts';
import type { LockWrite } from '../../../../../src/core/lock.ts';
import type { EffectivePolicy } from '../../../../../src/policy/effective.ts';
import type { PolicyRef } from '../../../../../src/policy/policy-ref.ts';
import { PolicyStore } from '../../../../../src/policy/store.ts';
import * as log from '../../../../../src/webhook/log/record.ts';
import { at, facts, lock, record, stored, t0, update } from '../../../../support/locks.ts';
import { afterRollout, ago, type Installation } from './installation.ts';

export type Policies = Readonly<Record<string, object>>;

/** Its pod is `ACCOUNT-0`. */
export interface Client {
  readonly account: string;
  readonly suffix: string;
  readonly durationS: number;
  /** How far its clock is behind when it takes the lock. */
  readonly clockBehindMs?: number;
  /** It comes five seconds before the lease expires, instead of an hour after the last renewal. */
  readonly isEarly?: boolean;
  /** Of the lock; by default `team`. */
  readonly namespace?: string;
}

const identityOf = ({ account, suffix }: Client): string => `${account}-0${suffix}`;
function stateOf(client: Client, atMs: number, transitions: number, behindMs = 0) {
  const { durationS } = client;
  return stored(
    record({ holder: identityOf(client), durationS, renewed: atMs - behindMs, transitions }),
    atMs,
  );
}

export function refOf(path: string): PolicyRef {
  const [name = '', namespace = ''] = path.split('/').toReversed();
  return { kind: namespace === '' ? 'ClusterLockPolicy' : 'LockPolicy', namespace, name } as const;
}

export const labels = { stage: 'preview' };

export function elect(
  client: Client,
  policies: Policies,
  byDefault: Enforcement,
  last: Client = { ...client, account: 'gone' },
): { write: LockWrite; store: PolicyStore; effective: EffectivePolicy; decision: Decision } {
  const store = new PolicyStore('lockwarden-system', byDefault);
  const place = { ...lock, namespace: client.namespace ?? lock.namespace };
  store.putNamespace(place.namespace, labels);
  for (const [path, spec] of Object.entries(policies))
    expect(store.put({ ref: refOf(path), generation: 1, spec }).faults).toEqual([]);
  const renewed = client.isEarly ? t0 - (last.durationS - 5) * 1_000 : ago(60);
  const taken = update(stateOf(last, renewed, 0), stateOf(client, t0, 1, client.clockBehindMs), {
    username: `system:serviceaccount:team:${client.account}`,
    groups: ['system:serviceaccounts', 'system:serviceaccounts:team'],
    pod: { name: `${client.account}-0`, uid: client.account },
  });
  const write = { ...taken, lock: place };
  const effective = store.effectiveFor(place)!;
  return {
    write,
    store,
    effective,
    decision: decide(write, facts({ serverNow: at(t0) }), effective.settings),
  };
}

/** The clients have led in turn under `earlier`, and the last one still does. */
export function afterElections(
  clients: readonly Client[],
  earlier: Policies,
  policies: Policies,
): Installation {
  const elections = clients.map((client, index) => elect(client, earlier, 'Audit', clients[index - 1]));
  const dropped = elections
    .filter(({ decision }) => needsTolerance(decision))
    .map(
      ({
        store,
        write: {
          lock: { namespace },
        },
      }) => ({
        of: 'early takeovers',
        namespace,
        fromMs: ago(30),
        toMs: ago(29),
        allowed: { rules: ['PrematureTakeover'], policies: policiesHashOf(store, namespace) },
      }),
    );
  const lines = elections.flatMap(({ write, decision, effective }, index) => {
    const judged = { reviewUid: `review-${index}`, instance: 'a', atMs: ago(30 - index) };
    const time = new Date(judged.atMs).toISOString();
    const violation = log.buildRejectionRecord(write, decision, judged, effective);
    return [
      ...(violation ? [{ time, ...violation, msg: log.violationLogMessages[violation.enforcement] }] : []),
      { time, ...log.buildHolderChangeRecord(write, decision, judged), msg: log.holderChangedLogMessage },
    ];
  });
  const last = clients.at(-1)!;
  return {
    ...afterRollout({ dropped }, lines),
    policies,
    lease: lock.name,
    written: { holder: identityOf(last), durationS: last.durationS },
  };
}

export const named = { match: { names: ['elect*'] } };
export const minute = { leaseDuration: { max: '60s' } };
export const onlyApp = { candidates: { serviceAccounts: ['team/app'] } };
export const condition = (expression: string): object => ({ conditions: [{ name: 'ours', expression }] });

export const maybe = (...specs: object[]): fc.Arbitrary<object> =>
  fc.oneof(fc.constant({}), fc.constantFrom(...specs));
export const merged = (...parts: fc.Arbitrary<object>[]): fc.Arbitrary<object> =>
  fc.tuple(...parts).map((all) => all.reduce((a, b) => ({ ...a, ...b })));
const requirement = maybe(
  minute,
  onlyApp,
  { leaseDuration: { min: '30s', max: '1h' } },
  { candidates: { holder: 'PodName' } },
  { candidates: { holderExpression: 'after.holder.startsWith("app")' } },
  condition('after.leaseDurationSeconds < 100.0'),
  condition('requester.pod != "job-0"'),
  { exempt: { users: ['system:serviceaccount:team:job'] } },
  { exempt: { groups: ['system:serviceaccounts:team'] } },
);
const relaxed = { rules: [{ reason: 'LeaseDurationOutOfBounds', enforcement: 'Audit' }] };
export const spec = merged(
  requirement,
  requirement,
  maybe(named),
  maybe({ enforcement: 'Audit' }, { enforcement: 'Warn' }, relaxed),
);
export const clientOf = (account: string): fc.Arbitrary<Client> =>
  fc.record({
    account: fc.constant(account),
    suffix: fc.constantFrom('', '_1f'),
    durationS: fc.constantFrom(15, 60, 600),
  });
