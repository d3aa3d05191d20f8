/** `review --may-enforce` against the real `decide`, with thefts, edited policies and deleted namespaces. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { MayEnforceReport } from '../../../../src/commands/review/may-enforce.ts';
import { describePolicy } from '../../../../src/policy/policy-ref.ts';
import { parsePolicy } from '../../../../src/policy/policy.ts';
import {
  afterElections,
  clientOf,
  condition,
  elect,
  labels,
  maybe,
  merged,
  minute,
  named,
  refOf,
  spec,
  type Client,
  type Policies,
} from './support/elections.ts';
import { install, time, week, type Installation } from './support/installation.ts';
import { cases } from '../../../support/effort.ts';

interface Story {
  readonly clients: readonly Client[];
  readonly earlier: Policies;
  /** Made after the writes. */
  readonly edits: Policies;
}

const selecting = { match: { namespaceSelector: { matchLabels: labels } } };
const hidden = condition('cel.bind(l, lease, l.elapsedSeconds < 700.0)');
const unusual = maybe(
  hidden,
  condition('[after].all(a, a.transitions == 0)'),
  condition('transition == "takeover"'),
  { tolerance: '10s' },
  { tolerance: '1s' },
  { tolerance: '0s' },
  { deletion: 'Deny' },
);
const any = fc.oneof(unusual, merged(spec, unusual));
const ofCluster = { all: any, previews: merged(any, fc.constant(selecting)) };

/** The namespace `gone` has been deleted, and the next one like it has the same labels and LockPolicy. */
const stories = fc.constantFrom('team', 'gone').chain((namespace) => {
  const client = (account: string) =>
    fc.tuple(clientOf(account), fc.nat(3)).map(([each, die]) => ({ ...each, namespace, isEarly: die === 0 }));
  const all = { ...ofCluster, [`${namespace}/p`]: any };
  return fc.record<Story>({
    clients: fc
      .tuple(client('app'), client('job'))
      .chain((both) => fc.shuffledSubarray(both, { minLength: 1 })),
    earlier: fc.record(all, { requiredKeys: [] }),
    edits: fc.oneof(fc.constant({}), fc.record(namespace === 'team' ? all : ofCluster, { requiredKeys: [] })),
  });
});

function mapPolicies(policies: Policies, map: (spec: object, path: string) => object): Policies {
  return Object.fromEntries(Object.entries(policies).map(([path, each]) => [path, map(each, path)]));
}

async function ask({ clients, earlier, edits }: Story): Promise<MayEnforceReport> {
  const present = Object.entries({ ...earlier, ...edits }).filter(([path]) => !path.startsWith('gone/'));
  const { lease = '', ...recorded } = afterElections(clients, earlier, Object.fromEntries(present));
  const old = { creationTimestamp: time(2 * week) };
  const cluster: Installation = {
    ...recorded,
    ...(clients[0]?.namespace === 'team' && { lease }),
    earlierPolicies: earlier,
    metadata: {
      team: { labels },
      ...mapPolicies(earlier, () => old),
      ...mapPolicies(edits, () => ({ ...old, generation: 2 })),
    },
    statuses: mapPolicies(earlier, (each, path) => {
      const parsed = parsePolicy({ ref: refOf(path), generation: 1, spec: each });
      return { lastValid: { generation: 1, spec: JSON.stringify(parsed.ok && parsed.policy.spec) } };
    }),
  };
  const { out } = await (await install(cluster)).review({ mayEnforce: true, output: 'json' });
  return JSON.parse(out) as MayEnforceReport;
}

/** The rules that reject a seen write, once the user has followed the answer's last line. */
function rejectedAfter({ clients, earlier, edits }: Story, { heldBackBy }: MayEnforceReport): string[] {
  const enforced = mapPolicies({ ...earlier, ...edits }, (each, path) =>
    heldBackBy?.policies.includes(describePolicy(refOf(path))) ? { ...each, enforcement: 'Deny' } : each,
  );
  return clients.flatMap((client, index) => {
    const recorded = elect(client, earlier, 'Audit', clients[index - 1]).decision;
    const { violations } = elect(client, enforced, 'Deny', clients[index - 1]).decision;
    // The misses that docs/reference/logs.md lists for a deleted namespace.
    const hasLostPolicy =
      'gone/p' in enforced || ('previews' in enforced && !recorded.policy.endsWith('/previews'));
    const wasBroken = (reason: string) =>
      recorded.violations.some((each) => each.reason === reason && !each.isCapped);
    const isMiss = (reason: string) =>
      client.namespace === 'gone' && (!wasBroken(reason) || (hasLostPolicy && Object.keys(edits).length > 0));
    return violations
      .filter(({ reason, enforcement }) => enforcement === 'Deny' && !isMiss(reason))
      .map(({ reason }) => reason);
  });
}

function storyOf(namespace: string, earlier: Policies, edits: Policies = {}, isEarly = false): Story {
  return { clients: [{ account: 'app', suffix: '', durationS: 90, namespace, isEarly }], earlier, edits };
}

const previews = { ...selecting, ...minute };
const exempting = { exempt: { groups: ['system:serviceaccounts:team'] } };
const exception = { ...named, enforcement: 'Warn' };
const exemptingAnother = { exempt: { users: ['jane'] } };

it('says yes only if enforcing rejects none of the writes that were seen', async () => {
  const answers = new Set<string>();
  const property = fc.property(stories, async (story) => {
    const report = await ask(story);
    if (report.answer === 'yes') expect(rejectedAfter(story, report)).toEqual([]);
    answers.add(report.answer);
  });
  await fc.assert(property, { numRuns: cases(50, 600) });
  expect([...answers]).toEqual(expect.arrayContaining(['yes', 'no']));
});

it('gives the same answer after an edit that changes no verdict', async () => {
  const property = fc.property(stories, async (story) => {
    const edits = mapPolicies(story.earlier, (each) => ({ ...each, message: 'ask the platform team' }));
    expect((await ask({ ...story, edits })).answer).toBe((await ask({ ...story, edits: {} })).answer);
  });
  const examples = ['0s', '10s'].map((tolerance): [Story] => [
    storyOf('team', { all: { tolerance } }, {}, tolerance === '10s'),
  ]);
  await fc.assert(property, { numRuns: cases(15, 300), examples });
});

it.each([
  ['a deleted preview broke a bound', 'no', storyOf('gone', { previews })],
  ['that bound was on trial', 'no', storyOf('gone', { previews: { ...previews, enforcement: 'Audit' } })],
  ['it was the preview’s own', 'no', storyOf('gone', { 'gone/p': minute })],
  [
    'it was widened',
    'yes',
    storyOf('gone', { previews }, { previews: { ...selecting, leaseDuration: { max: '2m' } } }),
  ],
  [
    'only the cluster’s Audit let it pass',
    'no',
    storyOf('gone', { all: { enforcement: 'Audit' }, 'gone/p': minute }),
  ],
  ['it was removed', 'yes', storyOf('gone', { previews }, { previews: selecting })],
  [
    'a preview’s own policy replaced the cluster’s exemption',
    'no',
    storyOf('gone', { all: exempting, 'gone/p': exemptingAnother }, {}, true),
  ],
  [
    'it replaced the cluster’s tolerance',
    'no',
    storyOf('gone', { all: { tolerance: '10s' }, 'gone/p': { tolerance: '0s' } }, {}, true),
  ],
  ['the cluster’s exemption held in the preview', 'yes', storyOf('gone', { all: exempting }, {}, true)],
  [
    'the cluster has exempted that client since',
    'yes',
    storyOf('gone', { all: {} }, { all: exempting }, true),
  ],
  ['it has moved', 'no', storyOf('gone', { all: minute }, { all: {}, previews })],
  [
    'a policy for previews outranks an exception for the lock',
    'no',
    storyOf('gone', { all: exception, previews: { ...selecting, enforcement: 'Audit' }, 'gone/p': hidden }),
  ],
  ['no such policy does', 'yes', storyOf('gone', { all: exception, previews: selecting, 'gone/p': hidden })],
  [
    'the cluster tolerates more since, but not in previews',
    'no',
    storyOf(
      'gone',
      { previews: selecting },
      { all: { tolerance: '10s' }, previews: { ...selecting, tolerance: '1s' } },
      true,
    ),
  ],
  ['a condition hides the lease in a binding', 'no', storyOf('team', { all: hidden })],
  [
    'an exemption from such a condition has ended',
    'no',
    storyOf('team', { all: exempting, 'team/p': hidden }, { all: {} }),
  ],
  [
    'that exemption has moved to another policy',
    'yes',
    storyOf(
      'team',
      { all: exempting, 'team/p': hidden },
      { all: {}, previews: { ...selecting, ...exempting } },
    ),
  ],
  ['such a condition is new', 'not known', storyOf('team', {}, { all: hidden })],
  [
    'a policy with a tolerance gets an exemption',
    'yes',
    storyOf('team', { all: { tolerance: '1s' } }, { all: { tolerance: '1s', exempt: { users: ['jane'] } } }),
  ],
])('if %s, says %s', async (_, answer, story) => expect((await ask(story)).answer).toBe(answer));
