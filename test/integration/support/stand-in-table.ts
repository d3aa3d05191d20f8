/**
 * Checks that the stand-in never rejects what the webhook would allow. Each write goes to two equal Leases. The stand-in checks one. It
 * ignores the other, which shows what the API server would have stored, and the core checks that.
 */
import { setTimeout as sleep } from 'node:timers/promises';

import { beforeAll, expect, test } from 'vitest';

import { listAt, type JsonObject } from '../../../src/general/json.ts';
import { readLease } from '../../../src/core/locks/lease.ts';
import {
  failureOf,
  microTime,
  withMetadata,
  withSpec,
  type Namespace,
} from '../../support/kube-client/cluster.ts';
import { judge } from '../../support/decisions.ts';
import { at, facts, holderPod, observedFor, update } from '../../support/locks.ts';

type Change = (object: JsonObject) => JsonObject;

const entriesIn = (object: JsonObject) =>
  listAt(object, 'metadata', 'managedFields') as readonly JsonObject[];
const spec =
  (fields: JsonObject): Change =>
  (object) =>
    withSpec(object, fields);
const entries =
  (change: (all: readonly JsonObject[]) => readonly JsonObject[]): Change =>
  (object) =>
    withMetadata(object, { managedFields: change(entriesIn(object)) });
const planted = (count: number, operation: string): readonly JsonObject[] =>
  Array.from({ length: count }, (_, index) => ({
    manager: `planted-${index}`,
    operation,
    apiVersion: 'coordination.k8s.io/v1',
    time: '2020-01-01T00:00:00Z',
    fieldsType: 'FieldsV1',
    fieldsV1: { 'f:spec': { 'f:leaseTransitions': {} } },
  }));
const takeover: Change = (object) => withSpec(object, { holderIdentity: 'b', renewTime: microTime() });
const empty = entries(() => [{}]);

/** When the stand-in rejects a write: `live` needs a live lease, and `stamped` a label too, which gives the write a stamp. */
type Rejected = 'never' | 'stamped' | 'live' | 'always';

const writes: readonly (readonly [string, Change, Rejected])[] = [
  ['renews', (object) => withSpec(object, { renewTime: microTime() }), 'never'],
  ['releases', spec({ holderIdentity: '' }), 'never'],
  ['lengthens', spec({ leaseDurationSeconds: 900 }), 'never'],
  ['takes over', takeover, 'live'],
  ['shortens', spec({ leaseDurationSeconds: 1 }), 'live'],
  ['removes the renew time', spec({ renewTime: null }), 'stamped'],
  ['removes the duration', spec({ leaseDurationSeconds: null }), 'stamped'],
  ['removes the acquire time', spec({ acquireTime: null }), 'never'],
  [
    'renews without a duration',
    (object) => withSpec(object, { leaseDurationSeconds: null, renewTime: microTime() }),
    'live',
  ],
  ['empties the stamps', empty, 'never'],
  ['takes over and empties the stamps', (object) => empty(takeover(object)), 'never'],
  [
    'backdates the stamps',
    entries((all) => all.map((each) => ({ ...each, time: '2020-01-01T00:00:00Z' }))),
    'stamped',
  ],
  ['renames the managers', entries((all) => all.map((each) => ({ ...each, manager: 'gitops' }))), 'stamped'],
  ['plants two entries', entries((all) => [...all, ...planted(2, 'Update')]), 'stamped'],
  ['plants seventy entries', entries((all) => [...all, ...planted(70, 'Apply')]), 'always'],
];

const cases = writes
  .flatMap(([what, change, refused]) =>
    [true, false].flatMap((isLive) =>
      [true, false].map((isLabelled) => ({ what, change, refused, isLive, isLabelled })),
    ),
  )
  .map((each, index) => ({ ...each, name: `compared-${index}` }));

const shortS = 3;

/** Declares the tests. The stand-in must be awake, and must ignore the names that begin with `ignored`. */
export function comparedWithWebhook(namespace: () => Namespace, ignored: string): void {
  const createdAt = new Map<string, number>();
  const create = async (name: string, leaseDurationSeconds: number): Promise<void> => {
    const times = { renewTime: microTime(), acquireTime: microTime() };
    const held = { holderIdentity: 'a', leaseDurationSeconds, leaseTransitions: 0, ...times };
    await namespace().post('leases', name, { spec: held }, 'elector');
    createdAt.set(name, Date.now());
  };

  beforeAll(async () => {
    await create('relabelled', shortS);
    for (const { name, isLive } of cases)
      await Promise.all([name, ignored + name].map((each) => create(each, isLive ? 600 : shortS)));
    await sleep(shortS * 1_000);
  });

  test.each(cases)('checks a write that $what (live: $isLive, with a label: $isLabelled)', async (each) => {
    const { name, change, refused, isLive, isLabelled } = each;
    const write = (lock: string): Promise<JsonObject> =>
      namespace().put(
        'leases',
        lock,
        (object) => withMetadata(change(object), isLabelled ? { labels: { by: 'b' } } : {}),
        'other',
      );
    const isRejected = { never: false, stamped: isLive && isLabelled, live: isLive, always: true }[refused];
    const failure = await failureOf(write(name));
    expect(failure?.message.endsWith(', switch]') ?? null, failure?.message).toBe(isRejected ? true : null);
    if (!isRejected) return;

    const before = readLease(await namespace().get('leases', ignored + name));
    const after = readLease(await write(ignored + name));
    const observation = observedFor(Date.now() - (createdAt.get(ignored + name) ?? 0));
    const holderPods = { holderPod, holderProcess: 'running' } as const;
    expect(
      judge(update(before, after), facts({ serverNow: at(Date.now()), observation, holderPods })).outcome,
    ).toBe('Deny');
  });

  test('allows a takeover that is due, although the holder’s field manager has labelled the lock since', async () => {
    await namespace().patch(
      'leases',
      'relabelled',
      'merge',
      { metadata: { labels: { by: 'a' } } },
      'elector',
    );
    expect(await failureOf(namespace().put('leases', 'relabelled', takeover, 'other'))).toBeNull();
  });
}
