/** A write that broke a rule only because somebody else had freed the lock: every answer names that somebody first. */
import { describe, expect, it } from 'vitest';
import type { RejectionRecord } from '../../../../src/webhook/log/record-schema.ts';
import { list, run } from '../../../support/commands/review.ts';
import { at, rejectionLine } from '../../../support/inspect/log-lines.ts';
import { afterRollout, install, row } from './support/installation.ts';

const janitor = 'system:serviceaccount:ops:janitor';
const audited = { msg: 'lock write audited', enforcement: 'Audit' };
const deletionFields = { reason: 'LiveLockDeleted', operation: 'DELETE', wouldBeHolder: null } as const;
const recreationFields = { reason: 'PrematureRecreation', operation: 'CREATE', rule: 'C3' } as const;

const deletion = (clock: string, fields = {}): string =>
  rejectionLine(clock, { ...audited, ...deletionFields, requester: janitor, pod: 'audit-1', ...fields });
const standby = (fields = {}): string => rejectionLine('03:12:03', { ...recreationFields, ...fields });

async function freedByIn(...log: readonly string[]): Promise<RejectionRecord['freedBy']> {
  return (await list({ reason: 'PrematureRecreation' }, log)).rejections[0]?.freedBy;
}

describe('review', () => {
  it.each([
    ['the record', [standby({ freedBy: janitor })]],
    ['the deletion', [deletion('03:12:01'), standby()]],
    ['a deletion in a later file', [standby(audited), deletion('03:12:01')]],
  ])('names the culprit before the standby, from %s', async (_, log) => {
    const { out } = await run({ output: 'table', reason: 'PrematureRecreation' }, log);
    expect(out.split('\n').slice(1, 4)).toEqual([
      'ops/janitor deleted lease/team/orders while it was held.',
      'Candidates broke PrematureRecreation only because of that. They need no exemption.',
      'Stop ops/janitor from deleting held locks. A policy with `deletion: Deny` rejects such deletions.',
    ]);
  });

  it.each([
    ['freed the lock itself', { freedBy: 'system:serviceaccount:team:candidate' }],
    ['poses as the holder', { freedBy: janitor, wouldBeHolder: 'a-0' }],
    ['is rejected anyway', { freedBy: janitor, alsoViolated: ['CandidateNotAllowed'] }],
    ['only made a dry run', { freedBy: janitor, dryRun: true }],
  ])('does not excuse a writer that %s', async (_, fields) =>
    expect((await run({ output: 'table' }, [standby(fields)])).out).not.toContain('only because'),
  );

  it('does not advise a policy against the garbage collector, which no policy can reject', async () => {
    const freedBy = 'system:serviceaccount:kube-system:generic-garbage-collector';
    const { out } = await run({ output: 'table' }, [standby({ freedBy })]);
    expect(out).toContain('ownerReferences');
    expect(out).not.toContain('deletion: Deny');
  });
});

describe('from the summary alone', () => {
  const recreation = { ...recreationFields, enforcement: 'Audit' } as const;
  const capped: Partial<RejectionRecord> = { enforcement: 'Audit', neverRefusedFor: ['LiveLockDeleted'] };
  const deleted = row([100], { ...deletionFields, ...capped, requester: janitor, reviewUid: 'deletion' });

  it.each([
    ['with `freedBy`', [row([100], { ...recreation, freedBy: janitor })]],
    ['without it', [deleted, row([100], recreation)]],
  ])('--may-enforce names the culprit of a row %s, and proposes nothing', async (_, violations) => {
    const { review } = await install(afterRollout({ violations }));
    const { out, code } = await review({ mayEnforce: true });
    expect([code, out.split('\n')[1]]).toEqual([
      3,
      'ops/janitor deleted lease/team/orders while it was held.',
    ]);
    expect((await review({ mayEnforce: true, output: 'policies' })).out).toBe('');
  });

  it('keeps the rows of two culprits apart', async () => {
    const violations = ['jane', 'alex'].map((freedBy, index) =>
      row([100 + index], { ...recreation, freedBy }),
    );
    const { out } = await (await install(afterRollout({ violations }))).review({});
    expect(out.match(/^\w+(?= deleted)/gm)?.sort()).toEqual(['alex', 'jane']);
  });
});

describe('on a cluster that enforces', () => {
  it('--may-enforce says so before it lists the writers', async () => {
    const violations = [row([100], recreationFields)];
    const { review } = await install({ ...afterRollout({ violations }), isEnforcing: true });
    const { out } = await review({ mayEnforce: true });
    expect(out).toMatch(/^No: .*\nEnforcement is already on\.\n/);
    expect(out).not.toContain('enforcing does that');
  });

  it('`review show` says that a rejected write passes only since a policy has changed', async () => {
    const violations = [
      row([100], {
        enforcement: 'Deny',
        reason: 'CandidateNotAllowed',
        reviewUid: 'repaired',
        policy: 'lockpolicy/team/ours',
      }),
    ];
    const policies = { 'team/ours': { enforcement: 'Deny' } };
    const { show } = await install({ ...afterRollout({ violations }), policies, isEnforcing: true });
    expect((await show('repaired')).out).toContain(
      'any more, because the present policies would not reject it',
    );
  });
});

describe('a record without `freedBy`', () => {
  const jane = { requester: 'jane' };
  const repeats = { count: 9, firstSeen: at('03:00:00'), lastSeen: at('04:00:00') };

  it.each([
    ['the last of two deleters', [deletion('03:11:58', jane), deletion('03:12:01')], janitor],
    ['a deleter whose clock is a little ahead', [deletion('03:12:04')], janitor],
    ['a deleter whose repeats span the time', [deletion('04:00:00', repeats)], janitor],
    [
      'nobody if repeats hide who came last',
      [deletion('04:00:00', repeats), deletion('03:12:01', jane)],
      undefined,
    ],
    ['nobody for a deletion before the lease', [deletion('03:00:00')], undefined],
    ['nobody for a later deletion', [deletion('03:12:09')], undefined],
    ['nobody for another lock', [deletion('03:12:01', { name: 'other' })], undefined],
    ['nobody for another holder', [deletion('03:12:01', { holder: 'x' })], undefined],
    ['nobody for a dry run', [deletion('03:12:01', { dryRun: true })], undefined],
    ['nobody for a rejected deletion', [deletion('03:12:01', { msg: 'lock write rejected' })], undefined],
  ])('gets %s', async (_, log, user) => expect(await freedByIn(...log, standby())).toBe(user));
});
