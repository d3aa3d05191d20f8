/** The advice for logs says only what the log shows. */
import { describe, expect, it } from 'vitest';
import { diagnosed, klog, time } from '../../../../support/extras/diagnosis/diagnosis.ts';

const url = '"https://10.96.0.1:443/apis/coordination.k8s.io/v1/namespaces/team/leases/orders"';
const read = `error retrieving resource lock team/orders: Get ${url}: context deadline exceeded`;
const write = `Failed to update lock: Put ${url}: context deadline exceeded`;
const unsent =
  'error retrieving resource lock team/orders: client rate limiter Wait returned an error: context deadline exceeded';
const gaveUp = 'failed to renew lease team/orders: timed out waiting for the condition';
const timed = (...lines: readonly string[]): readonly string[] =>
  lines.map((line, second) => klog(second, line));
const adviceOf = (lines: readonly string[]): string =>
  diagnosed([lines])
    .incidents.map(({ advice }) => advice)
    .join('\n');

it.each([
  [false, [read, gaveUp]],
  [false, [read, unsent, gaveUp]],
  [true, [write, unsent, gaveUp]],
])('suspects a webhook (%s) only if a write hung', (isSuspected, lines) => {
  expect(adviceOf(timed(...lines))).toMatch(/look like this/);
  expect(adviceOf(timed(...lines)).includes('webhook')).toBe(isSuspected);
});

it('counts the failed requests of a log without times in any order', () => {
  const { incidents, otherFailures } = diagnosed([[gaveUp, read, write]]);
  expect(incidents.map(({ evidence }) => evidence.join(' '))).toEqual([
    expect.stringContaining('2 requests for the lock failed, one with'),
  ]);
  expect(otherFailures).toEqual([]);
});

it('does not deny a failed request whose line is cut', () => {
  expect(adviceOf(timed(read.slice(0, 38), gaveUp)).split('\n')).toEqual([
    expect.stringMatching(/^The error above is incomplete/),
    expect.stringMatching(/^No error is known to belong to this loss/),
  ]);
});

it.each([
  [
    'NamespaceMissing',
    '/orders: an empty namespace may not be set when a resource name is provided',
    /does not know the namespace/,
  ],
  [
    'BrokenRecord',
    `team/orders: invalid character ',' after object key`,
    /annotate configmap\/orders control-plane\S+leader-/,
  ],
  ['BadCertificate', `team/orders: Get ${url}: x509: certificate has expired`, /A certificate has expired/],
  [
    'BadCertificate',
    `team/expired-orders: Get ${url.replace('orders', 'expired-orders')}: x509: certificate signed by unknown authority`,
    /does not trust the API server/,
  ],
  ['Unknown', `team/orders: invalid character '<' looking for beginning of value`, /none of the usual ones/],
])('names %s for %s', (cause, error, advice) => {
  const { incidents } = diagnosed([timed(`error retrieving resource lock ${error}`)]);
  expect(incidents).toMatchObject([
    {
      cause,
      lock: expect.stringMatching(/orders$/) as string,
      advice: expect.stringMatching(advice) as string,
    },
  ]);
});

it('knows the timeout of Patroni', () => {
  const lines = [
    'ERROR: Error communicating with DCS',
    `patroni.utils.RetryFailedError: 'Exceeded retry deadline'`,
    'INFO: demoted self because DCS is not accessible',
  ];
  expect(adviceOf(lines.map((line, second) => `${time(second)} ${line}`))).toMatch(
    /busy API server.*lease of 190 s/,
  );
});

it.each([
  [true, [gaveUp]],
  [false, [gaveUp, 'leader election lost']],
  [false, [gaveUp, 'successfully acquired lease team/orders']],
])('asks (%s) whether the process still stands after %j', (isAsked, lines) => {
  const [{ remedy } = {}] = diagnosed([timed(...lines)]).incidents;
  expect(remedy?.steps.some(({ text }) => text.includes('without standing again'))).toBe(isAsked);
});

it('keeps the programs of one file apart', () => {
  const sidecar = [
    klog(0, 'failed to renew lease team/disks: timed out'),
    `${time(0)} leader_election.go:182] stopped leading`,
  ];
  const { incidents } = diagnosed([[...sidecar, klog(400, gaveUp)]]);
  expect(incidents.map(({ remedy }) => remedy?.steps.some(({ text }) => text.includes('CSI')))).toEqual([
    true,
    false,
  ]);
});

describe('client-go with recovery', () => {
  const line = (second: number, message: string, rest = ''): string =>
    klog(second, `"${message}" lock="team/orders"${rest}`);
  const acquired = line(0, 'Successfully acquired lease');
  const rejected = (second: number) =>
    line(second, 'Error retrieving lease lock', ' err="dial tcp 10.96.0.1:443: connect: connection refused"');
  const outage = [
    acquired,
    rejected(22),
    rejected(28),
    line(30, 'Failed to renew lease'),
    line(30, 'Attempting to recover leader lease...'),
    ...[40, 70, 100, 118].map(rejected),
  ];
  const lost = line(20, 'Failed to renew lease', ' err="lease changed hands or was deleted"');
  const leaves = [line(120, 'Giving up on recovering leader lease'), klog(120, 'leader election lost')];
  const cause = 'ControlPlaneUnavailable';

  it.each([
    [
      'gets its lock back',
      [...outage, line(120, 'Successfully recovered lease')],
      { cause, leaderlessMs: 90_000 },
    ],
    [
      'finds another holder after an outage',
      [...outage, line(120, 'Lease lock changed holder', ' holder="b"'), ...leaves],
      { cause, nextHolder: 'b' },
    ],
    [
      'finds its lock deleted after an outage',
      [...outage, line(120, 'Lease lock was deleted'), ...leaves],
      { cause, ledAgain: null },
    ],
    [
      'finds its lock deleted',
      [acquired, line(20, 'Lease lock was deleted'), lost],
      { cause: 'LockDeleted' },
    ],
    [
      'finds another holder',
      [acquired, line(20, 'Lease lock changed holder', ' holder="b"'), lost],
      { cause: 'Unknown', nextHolder: 'b' },
    ],
  ])('%s', (_, lines, incident) => expect(diagnosed([lines]).incidents).toMatchObject([incident]));
});

it.each([
  [
    'Knative',
    [
      'Successfully acquired lease team/r.00-of-01',
      'Shutting down workers',
      '"a" has stopped leading "r.00-of-01"',
    ],
  ],
  [
    'Camel',
    [
      'Leadership acquired by current pod with immediate effect',
      'Apache Camel 4.18.0 (camel-1) is shutting down',
      'The cluster has a new leader: Optional.empty',
    ],
  ],
  [
    'a standby of Camel',
    ['The cluster has a new leader: Optional[b]', 'The cluster has a new leader: Optional.empty'],
  ],
  ['operator-lib', ['Trying to become the leader.', 'Not the leader. Waiting.', 'Became the leader.']],
])('has no incident for the ordinary life of %s', (_, lines) => {
  expect(diagnosed([timed(...lines)]).incidents).toEqual([]);
});
