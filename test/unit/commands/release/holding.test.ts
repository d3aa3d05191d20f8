import { expect, it } from 'vitest';
import { holderStatusOf } from '../../../../src/commands/release/holding.ts';
import type { HolderProcessState } from '../../../../src/core/holder/process.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { emptyLockMemory } from '../../../../src/core/memory/lock-memory.ts';
import { podProcessesOf } from '../../../../src/kube-client/pod-reports.ts';
import { record, stored, t0 } from '../../../support/locks.ts';

const holderPod = { namespace: 'team', name: 'app-0', uid: 'u' };
const terminating = { deletionTimestamp: '2026-03-01T12:00:00Z' };

it.each<[string, HolderProcessState, object, RegExp]>([
  ['app-0', 'running', {}, /^delete its pod: `kubectl delete pod app-0 -n team`$/],
  ['node-1', 'running', {}, /kubectl delete pod app-0/],
  ['app-0', 'running', terminating, /^see .* node node-1\. Its pod is terminating already/],
  ['node-1', 'running', terminating, /^see .* node node-1\. Its pod is terminating already/],
  ['app-0', 'abandoned', terminating, /^see .* node node-1\. Its pod is gone already/],
  ['app-0', 'outlived', {}, /^stop its process$/],
  ['node-1', 'unknown', terminating, /^stop its process$/],
  ['db-1', 'running', {}, /^stop its process$/],
])('says how to stop %s, if app-0 took the lock and is %s with %j', (holder, holderProcess, more, advice) => {
  const pod = { metadata: { ...holderPod, ...more }, spec: { nodeName: 'node-1' } };
  const status = holderStatusOf({
    object: null,
    state: stored(record({ holder }), t0),
    memory: emptyLockMemory,
    holderPod,
    holderProcess,
    holderReport: podProcessesOf(pod, holderProcess === 'abandoned'),
    tombstone: null,
    now: { min: t0, max: t0 },
    caveat: null,
  });
  expect(status?.advice).toMatch(advice);
});

it('a holder is new only if it has just replaced another in an object that still exists', () => {
  const isNew = (transitions: number, object: JsonObject | null) =>
    holderStatusOf({
      object,
      state: stored(record({ transitions }), t0),
      memory: emptyLockMemory,
      holderPod: null,
      holderProcess: 'unknown',
      holderReport: null,
      tombstone: null,
      now: { min: t0, max: t0 },
      caveat: null,
    })?.isNew;
  expect([isNew(1, {}), isNew(0, {}), isNew(1, null)]).toEqual([true, false, false]);
});
