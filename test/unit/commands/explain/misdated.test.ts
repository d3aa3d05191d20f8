import { describe, expect, it } from 'vitest';
import { renderExplanation } from '../../../../src/commands/explain/render.ts';
import { labelled, record, stored, t0 } from '../../../support/locks.ts';
import { explained, held, type Situation } from '../../../support/inspect/explanations.ts';

const hourMs = 3_600_000;
const writtenWith = (offMs: number) => labelled(stored(record({ renewed: t0 + offMs }), t0, 'a'));

describe('explain, for a lock with a wrong renew time', () => {
  it.each([-26_000, -8, 8])('counts the lease from the write if the time is off by %i hours', (hours) => {
    const state = writtenWith(hours * hourMs);
    expect(renderExplanation(explained([], { state }), 'table')).toMatch(
      /would be rejected:\n.*too early.*expires in at most 14 s.*\nIts lease counts from the write/,
    );
    expect(explained([], { state, afterMs: 20_000 }).takeover).toMatchObject({
      outcome: 'Allow',
      hasExpired: true,
    });
  });

  const setBack = stored(record({ renewed: t0 - hourMs }), t0 + 60_000, 'kubectl', held);

  it.each<[string, Situation]>([
    ['it was written before the installation', { state: writtenWith(-hourMs), installedAtMs: t0 + 1_000 }],
    ['somebody else has set the time back', { state: setBack, afterMs: 62_000 }],
    ['it has no stamps', { state: stored(record({ renewed: t0 - hourMs }), t0, null) }],
    ['its stamp is from the future', { state: stored(record(), t0 + hourMs, 'a') }],
  ])('promises no rejection if %s', (_, situation) =>
    expect(explained([], situation).takeover?.outcome).toBe('Warn'),
  );

  it('says nothing of this if the time is right', () =>
    expect(renderExplanation(explained([]), 'table')).not.toContain('counts from the write'));
});

it('explain promises a rejection for a lock without stamps while its renew time is recent', () => {
  const state = stored(record(), t0, null);
  const outcomes = [2_000, 20_000].map((afterMs) => explained([], { state, afterMs }).takeover?.outcome);
  expect(outcomes).toEqual(['Deny', 'Warn']);
});
