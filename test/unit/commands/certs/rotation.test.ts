import { describe, expect, it } from 'vitest';
import { caBundleOfState, type CaSecretState } from '../../../../src/certificates/authority-state.ts';
import { certsFactsOf } from '../../../../src/commands/certs/facts.ts';
import { RotationTracker } from '../../../../src/commands/certs/rotation.ts';
import { step } from '../../certificates/support/rotation.ts';
import {
  configurationOf,
  installation,
  leafOf,
  nowMs,
  prepared,
  replicasOf,
  secretOf,
  state,
  switched,
} from '../../inspect/support/certificates.ts';

describe('a rotation that was asked for', () => {
  const request = { what: 'authority', token: 'T' } as const;
  const facts = (held: CaSecretState, bundles: readonly string[], serves: readonly string[]) =>
    certsFactsOf(
      installation({
        secret: secretOf(held, 'authority:T'),
        configuration: configurationOf(...bundles),
        replicas: replicasOf(
          Object.fromEntries(serves.map((servesLeaf, i) => ['ab'[i] ?? '', { servesLeaf }])),
        ),
      }),
    );

  it('reports each step', async () => {
    const old = leafOf(state);
    const wide = caBundleOfState(prepared, nowMs);
    const confirmed = await step(switched, 'confirm', nowMs);
    const polls = [
      facts(state, [caBundleOfState(state, nowMs)], [old, old]),
      facts(prepared, [caBundleOfState(state, nowMs)], [old, old]),
      facts(prepared, [wide], [old, old]),
      facts(switched, [wide], [leafOf(switched), old]),
      facts(confirmed, [wide], [leafOf(confirmed), leafOf(confirmed)]),
    ];
    const tracker = new RotationTracker(request);
    const progress = polls.map((each) => {
      const { done, waitsFor } = tracker.update(each);
      return [done.map((line) => line.split(':')[0]).join(' '), waitsFor === null ? 'confirmed' : 'waiting'];
    });
    expect(progress).toEqual([
      ['', 'waiting'],
      ['prepared', 'waiting'],
      ['prepared published', 'waiting'],
      ['prepared published switched', 'waiting'],
      ['prepared published switched confirmed', 'confirmed'],
    ]);
    expect(new RotationTracker(request).update(polls[3]!).waitsFor).toMatch(/b/);
  });

  describe('that cannot go on', () => {
    const waitWith = (reports: Parameters<typeof replicasOf>[0], held = prepared) =>
      new RotationTracker(request).update(
        certsFactsOf(installation({ secret: secretOf(held, 'authority:T'), replicas: replicasOf(reports) })),
      ).waitsFor;
    const failing = (task: string, replica = 'a') => ({
      failures: [{ replica, task, reason: 'no answer within 10 s', cause: 'RequestFailed' }],
    });

    it.each([
      [
        'WebhookConfiguration',
        prepared,
        'every webhook entry to trust it, but `a` cannot keep the webhook configuration',
      ],
      ['Certificates', state, 'to handle the request, but `a` cannot keep the Secret with the certificates'],
    ])('names the leader’s failure of %s before that of others', (task, held, text) =>
      expect(waitWith({ b: failing('Election', 'b'), a: failing(task) }, held)).toContain(
        `${text}: no answer within 10 s`,
      ),
    );

    it('names no failure that does not hold a rotation up', () =>
      expect(waitWith({ a: failing('Summary') })).toBe('every webhook entry to trust it'));

    it('says that the replicas are silent, and repeats no old report', () =>
      expect(waitWith({ a: { ...failing('Certificates'), agoMs: 3_600_000 } })).toMatch(
        /but no replica has reported lately$/,
      ));
  });

  it('is replaced by a later request, and says so', () => {
    const later = certsFactsOf(installation({ secret: secretOf(state, 'leaf:another') }));
    expect(() => new RotationTracker(request).update(later)).toThrow('another request replaced');
  });
});
