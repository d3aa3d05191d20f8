/** `review --may-enforce` after a quiet week, in which policies have widened what lockwarden checks. */
import { expect, it } from 'vitest';
import type { MayEnforceReport } from '../../../../src/commands/review/may-enforce.ts';
import { addOnPolicy } from '../../../../src/policy/add-ons.ts';
import { nonElectionLeases } from '../../../../src/policy/built-in.ts';
import { checksHashOf } from '../../../../src/policy/checks.ts';
import { changeLine } from '../../../support/inspect/log-lines.ts';
import { afterRollout, install, time, week, type Installation } from './support/installation.ts';

type ByName = Record<string, object>;

const old = { creationTimestamp: time(2 * week) };
const labelled = (key: string) => ({
  labels: { tier: 'a' },
  managedFields: [{ time: time(60), fieldsV1: { 'f:metadata': { 'f:labels': { [`f:${key}`]: {} } } } }],
});
const system = (match = {}) => ({ match: { namespaces: ['kube-system'], ...match } });
const observe = { ...system(), enforcement: 'Audit' };
const inspect = { inspectRenewals: true };
const selecting = { match: { namespaceSelector: { matchLabels: { tier: 'a' } } }, ...inspect };
const p = addOnPolicy.spec;

it.each<[string, ByName, ByName, string]>([
  ['new add-ons', { p }, {}, 'p locks kube-system'],
  ['old add-ons', { p }, { p: old }, ''],
  ['add-ons from the first minutes', { p }, { p: { creationTimestamp: time(week - 5) } }, ''],
  ['add-ons that were observed', { p, o: observe }, { o: old }, ''],
  ['locks that are only observed', { p: observe }, {}, ''],
  ['more names', { p, o: system({ names: ['dns'] }) }, { o: old }, 'p locks kube-system'],
  ['more kinds', { p, o: system({ kinds: ['Lease'] }) }, { o: old }, 'p locks kube-system'],
  [
    'excluded names',
    { p: system({ names: ['*b'] }), o: system({ excludeNames: ['a*'] }) },
    { o: old },
    'p locks kube-system',
  ],
  ['an ignored Lease', { p: { match: { names: [`${nonElectionLeases[0]!.name}*`] } } }, {}, 'p locks team'],
  ['renewals', { 'team/p': inspect }, {}, 'team/p renewals team'],
  ['deletions', { p: { deletion: 'Deny' } }, {}, 'p deletions team'],
  ['stale renew times', { p: { staleRenewTime: 'Deny' } }, {}, 'p stale renew times team'],
  ['the default for stale renew times', { p: { staleRenewTime: 'Delay' } }, {}, ''],
  ['a shorter tolerance', { p: { tolerance: '0s' } }, {}, 'p early takeovers team'],
  [
    'fewer exemptions',
    { 'team/p': { exempt: { users: ['a'] } }, o: { exempt: { users: ['b'] } } },
    { o: old },
    'team/p users team',
  ],
  ['settings that need no new records', { p: { tolerance: '3s', leaseDuration: { max: '1m' } } }, {}, ''],
])('%s', async (_, policies, metadata, expected) => {
  const { review } = await install({ ...afterRollout(), policies, metadata });
  await expectUnwatched(review, expected);
});

const checksOf = (spec: object, minutes: number) => ({
  lastValid: {
    generation: 3,
    spec: JSON.stringify(spec),
    checks: { hash: checksHashOf(spec), since: time(minutes) },
  },
});
const editedLongAgo = { ...old, generation: 3, managedFields: [{ time: time(2 * week) }] };

it.each<[string, Installation, string]>([
  ['an old policy', { metadata: { p: old } }, ''],
  ['a new policy', {}, 'p checks team'],
  ['an old edit', { metadata: { p: editedLongAgo }, statuses: { p: checksOf(selecting, week + 1) } }, ''],
  [
    'a removed field',
    { metadata: { p: editedLongAgo }, statuses: { p: checksOf(selecting, 60) } },
    'p checks team',
  ],
  ['an edit that no status dates', { metadata: { p: editedLongAgo } }, 'p checks team'],
  ['a new label', { metadata: { p: old, team: labelled('tier') } }, 'p checks team'],
  ['an unrelated label', { metadata: { p: old, team: labelled('other') } }, ''],
])('without notes, as in a summary of 0.10.0: %s', async (_, more, expected) => {
  const metadata = { team: { labels: { tier: 'a' } }, ...more.metadata };
  const { review } = await install({
    ...afterRollout({ checks: undefined }),
    policies: { p: selecting },
    ...more,
    metadata,
  });
  await expectUnwatched(review, expected);
});

async function expectUnwatched(
  review: Awaited<ReturnType<typeof install>>['review'],
  expected: string,
): Promise<void> {
  const { answer, unwatched } = JSON.parse(
    (await review({ mayEnforce: true, output: 'json' })).out,
  ) as MayEnforceReport;
  const found = unwatched.map(
    ({ policy, adds, namespace }) => `${policy.replace(/^\w+\//, '')} ${adds} ${namespace}`,
  );
  expect([answer, found.join()]).toEqual([expected === '' ? 'yes' : 'not known', expected]);
}

it('names what is missing, and says yes for a shorter period and for other namespaces', async () => {
  const change = JSON.parse(changeLine('11:50:00', 'a', 'b')) as object;
  const { review } = await install({ ...afterRollout({}, [change]), policies: { 'add-ons': p } });
  const { out, code } = await review({ mayEnforce: true });
  expect(out).toMatch(
    /^Not known yet[^]*the locks that a change of clusterlockpolicy\/add-ons .* in kube-system\.[^]*on 2026-03-08, after 11:00 UTC/,
  );
  expect(code).toBe(1);
  for (const options of [{ since: '1h' }, { namespace: 'team' }])
    expect((await review({ mayEnforce: true, ...options })).code).toBe(0);
});

it.each([
  ['2h', false],
  [time(120), true],
])('says whether waiting moves the start %s', async (since, isFixed) => {
  const { review } = await install({ ...afterRollout(), policies: { 'add-ons': p } });
  const { out, err } = await review({ mayEnforce: true, since });
  expect(out).toContain('Ask again');
  expect(err.includes('give --since a duration')).toBe(isFixed);
});
