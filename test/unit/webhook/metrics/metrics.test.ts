import { beforeEach, describe, expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import { emptyDecisionFacts } from '../../../../src/core/facts.ts';
import { reasonDescriptions } from '../../../../src/core/reasons.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import { record, stored, t0, update } from '../../../support/locks.ts';
import { context, metric, renewFixture } from '../fixture.ts';
import { Metrics } from '../../../../src/webhook/metrics/metrics.ts';

beforeEach(renewFixture);

const heldByA = stored(record({ holder: 'a' }), t0, 'a');
/** Taken by another, so long after the renewal. */
const takenBy = (ms: number) => stored(record({ holder: 'b', renewed: t0 + ms }), t0 + ms, 'b', heldByA);

const create = (): Metrics => new Metrics(context.clock);

describe('the metrics', () => {
  it('count decisions by kind, outcome, reason and enforcement', async () => {
    const metrics = create();
    const write = update(heldByA, takenBy(5_000));
    const denial = decide(write, { ...emptyDecisionFacts, serverNow: null }, builtInDefaults);
    for (const [outcome, reason, enforcement] of [
      ['Deny', 'PrematureTakeover', 'Deny'],
      ['Deny', 'PrematureTakeover', 'Deny'],
      ['Allow', 'UncertainExpiry', 'Warn'],
      ['Allow', 'TransitionsOdd', 'Audit'],
    ] as const) {
      const violations = [{ ...denial.violations[0]!, reason, enforcement }];
      metrics.decisions.record(write, { ...denial, outcome, violations }, 0);
    }
    metrics.decisions.record(write, { ...denial, outcome: 'Allow', violations: [] }, 0);
    const text = await metrics.registry.metrics();
    const counted = [...text.matchAll(/^lockwarden_admission_decisions_total\{(.*)\} ([1-9]\d*)$/gmu)];
    expect(counted.map(([, labels, value]) => `${labels ?? ''} ${value ?? ''}`).sort()).toEqual([
      'kind="Lease",outcome="Allow",reason="None",enforcement="None" 1',
      'kind="Lease",outcome="Allow",reason="TransitionsOdd",enforcement="Audit" 1',
      'kind="Lease",outcome="Deny",reason="PrematureTakeover",enforcement="Deny" 2',
      'kind="Lease",outcome="Warn",reason="UncertainExpiry",enforcement="Warn" 1',
    ]);
  });

  it('start each series of rejections at 0', async () => {
    const text = await create().registry.metrics();
    for (const kind of ['Lease', 'ConfigMap', 'Endpoints'])
      for (const reason of Object.keys(reasonDescriptions))
        expect(text).toContain(`{kind="${kind}",outcome="Deny",reason="${reason}",enforcement="Deny"} 0`);
  });

  it('have a series before the first warning and the first audited write', async () => {
    const text = await create().registry.metrics();
    for (const reason of Object.keys(reasonDescriptions)) {
      expect(text).toContain(`{kind="Endpoints",outcome="Warn",reason="${reason}",enforcement="Warn"} 0`);
      expect(text).toContain(`{kind="Lease",outcome="Allow",reason="${reason}",enforcement="Audit"} 0`);
    }
  });

  it('record the evidence and duration of decisions, and allowed takeovers', async () => {
    const metrics = create();
    const early = update(heldByA, takenBy(5_000));
    const late = update(heldByA, takenBy(60_000));
    for (const write of [early, late, { ...late, dryRun: true }]) {
      const facts = { ...emptyDecisionFacts, serverNow: null };
      metrics.decisions.record(write, decide(write, facts, builtInDefaults), 0.04);
    }
    const text = await metrics.registry.metrics();
    expect(text).toContain('lockwarden_admission_evidence_total{source="stamped",verdict="live"} 1');
    expect(text).toContain('lockwarden_admission_evidence_total{source="stamped",verdict="expired"} 2');
    expect(text).toContain('lockwarden_takeovers_allowed_total{kind="Lease",source="stamped"} 1');
    expect(text).toContain('lockwarden_decision_duration_seconds_bucket{le="0.000025"} 0');
    expect(text).toContain('lockwarden_decision_duration_seconds_bucket{le="0.00005"} 3');
  });

  it('show the readiness at the time of the scrape', async () => {
    expect(await metric('ready')).toBe(0);
    for (const { name } of context.readiness.states()) context.readiness.set(name, { ready: true });
    expect(await metric('ready')).toBe(1);
  });

  it('of two instances do not mix', async () => {
    const one = create();
    const two = create();
    one.locks.tracked.follow(() => 7, { kind: 'Lease' });
    expect(await two.registry.metrics()).not.toContain('lockwarden_tracked_locks{');
  });

  it('include those of the process on request', async () => {
    const { registry } = new Metrics(context.clock).addProcessMetrics();
    const text = await registry.metrics();
    expect(text).toContain('nodejs_eventloop_lag_seconds');
    expect(text).toContain('process_resident_memory_bytes');
  });
});
