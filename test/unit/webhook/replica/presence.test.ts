import { describe, expect, it } from 'vitest';
import type { JsonObject } from '../../../../src/general/json.ts';
import {
  livingReplicas,
  readReplicaReports,
  planToReport,
  type ReportedPlan,
  type ReplicaState,
} from '../../../../src/webhook/replica/presence.ts';
import type { RotationPlan } from '../../../../src/certificates/plan.ts';

const now = Date.UTC(2026, 0, 2);
const state: ReplicaState = { servesLeaf: 'abc', leafNotAfterMs: 5, hesitates: null, version: '1' };

describe('the list of replicas', () => {
  it('leaves out invalid lines and values', () => {
    const line = JSON.stringify({ ...state, saidAtMs: 1 });
    const data = {
      a: line,
      b: 'garbage',
      c: '[]',
      d: 7,
      e: JSON.stringify({ ...state }),
      f: JSON.stringify({ saidAtMs: 2, servesLeaf: 9, leafNotAfterMs: 'soon' }),
    };
    const configMap: JsonObject = { data };
    expect(readReplicaReports(configMap)).toEqual([
      { ...state, name: 'a', saidAtMs: 1 },
      { name: 'f', saidAtMs: 2, servesLeaf: null, leafNotAfterMs: null, hesitates: null, version: '' },
    ]);
    expect(readReplicaReports(null)).toEqual([]);
  });

  it('counts a replica as dead after three missed reports', () => {
    const replica = { ...state, name: 'a', saidAtMs: now };
    expect(livingReplicas([replica], now + 15_000)).toEqual([replica]);
    expect(livingReplicas([replica], now + 20_000)).toEqual([]);
  });
});

const planned = (
  atMs: number | null,
  what = 'switch',
  phase: RotationPlan['phase'] = 'Published',
): RotationPlan => ({
  phase,
  actions: [],
  next: { what, atMs, why: 'API servers are given time' },
});
const reported = (atMs: number | null): ReportedPlan => ({
  phase: 'Published',
  next: planned(atMs).next,
});

describe('the reported plan', () => {
  it.each([
    ['the first one', null, planned(now + 1_000), true],
    ['the same instant, a few milliseconds off', reported(now + 30_000), planned(now + 30_007), false],
    ['another instant', reported(now + 30_000), planned(now + 45_000), true],
    ['a step that has been due for minutes', reported(now - 300_000), planned(now), false],
    ['a step that was far off and is due', reported(now + 60_000), planned(now), true],
    ['the same condition', reported(null), planned(null), false],
    ['a time instead of a condition', reported(null), planned(now + 5_000), true],
    ['another step', reported(now), planned(now, 'confirm'), true],
    ['another phase', reported(now), planned(now, 'switch', 'Prepared'), true],
  ])('%s', (_what, before, plan, isNew) => {
    const after = planToReport(before, plan, now);
    expect(after).toEqual(isNew ? { phase: plan.phase, next: plan.next } : before);
    expect(after === before).toBe(!isNew);
  });

  it('is read back, unless it is invalid', () => {
    const line = { saidAtMs: now, servesLeaf: 'ab', leafNotAfterMs: now, hesitates: null, version: '1' };
    const data = {
      leads: JSON.stringify({ ...line, plan: reported(null), brought: 'secret/theirs' }),
      mangled: JSON.stringify({ ...line, plan: { phase: 7, next: [] } }),
      plain: JSON.stringify(line),
    };
    expect(readReplicaReports({ data }).map(({ plan, brought }) => ({ plan, brought }))).toEqual([
      { plan: reported(null), brought: 'secret/theirs' },
      { plan: undefined, brought: undefined },
      { plan: undefined, brought: undefined },
    ]);
  });
});
