import { describe, expect, it } from 'vitest';
import { violationEvent } from '../../../../src/webhook/log/rejection-event.ts';
import { record } from '../../../support/webhook/log-records.ts';

describe('the Event of a record', () => {
  it.each([{}, { count: 7, lastSeen: '2026-03-01T03:13:00.000Z' }])('is the same with %o', (more) =>
    expect(violationEvent(record(more))).toEqual({
      regarding: {
        apiVersion: 'coordination.k8s.io/v1',
        kind: 'Lease',
        namespace: 'team',
        name: 'orders',
        uid: 'lock-uid',
      },
      type: 'Warning',
      reason: 'PrematureTakeover',
      action: 'Reject',
      note: 'Rejected: a write by team/candidate to lease/team/orders: held by `a-0` (pod b-0; for b-0; review review-1)',
    }),
  );

  it.each([
    ['Deny', 'Warning', 'Reject'],
    ['Warn', 'Warning', 'Warn'],
    ['Audit', 'Normal', 'Audit'],
  ] as const)('under %s is of type %s', (enforcement, type, action) =>
    expect(violationEvent(record({ enforcement }))).toMatchObject({ type, action }),
  );

  it.each([
    ['Deny', /^Rejected: a write/],
    ['Warn', /^Allowed with a warning: a write/],
    ['Audit', /^Allowed and recorded: a write/],
  ] as const)('under %s begins with the outcome', (enforcement, start) =>
    expect(violationEvent(record({ enforcement })).note).toMatch(start),
  );

  it('leaves out a missing uid, pod and would-be holder', () => {
    const older = record({ lockKind: 'ConfigMap', lockUid: '', pod: null, wouldBeHolder: null });
    const { regarding, note } = violationEvent(older);
    expect(regarding).toEqual({ apiVersion: 'v1', kind: 'ConfigMap', namespace: 'team', name: 'orders' });
    expect(note).toContain('`a-0` (review review-1)');
  });

  it.each(['x', 'ä'])('keeps the writer if it cuts a long message of %s', (letter) => {
    const { note } = violationEvent(record({ detail: letter.repeat(1_024) }));
    expect(Buffer.byteLength(note)).toBeOneOf([1_023, 1_024]);
    expect(note).toMatch(/^Rejected: a write by team\/candidate to [xä]+… \(pod b-0; .*; review review-1\)$/);
  });
});
