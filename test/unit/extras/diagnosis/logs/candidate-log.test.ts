import { describe, expect, it } from 'vitest';
import { CandidateLogReader } from '../../../../../src/extras/diagnosis/logs/candidate-log.ts';
import { emptyEvidence } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { diagnoseLockLosses } from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import { parseRemark } from '../../../../../src/extras/diagnosis/logs/remarks.ts';

const nowMs = Date.parse('2026-03-02T00:00:00Z');
const time = (second: number): string => `2026-03-01T03:00:${String(second).padStart(2, '0')}.000Z`;
const klog = (second: number, text: string): string =>
  `E0301 ${time(second).slice(11, 23)}000       1 leaderelection.go:332] ${text}`;

type Lines = readonly (readonly [second: number, text: string])[];

function incidentsOf(lines: Lines, format = klog) {
  const evidence = emptyEvidence();
  const log = new CandidateLogReader(evidence, { file: 'a.log', pod: null, nowMs });
  for (const [second, text] of lines) log.read(format(second, text));
  log.end();
  return diagnoseLockLosses(evidence).incidents;
}

// The wording of client-go up to v0.33. The recordings have that of later versions.
const acquired = [1, 'successfully acquired lease team/orders'] as const;
const read = (second: number, error: string) =>
  [second, `error retrieving resource lock team/orders: ${error}`] as const;
const gaveUp = [30, 'failed to renew lease team/orders: timed out waiting for the condition'] as const;
const denied = 'leases.coordination.k8s.io "orders" is forbidden: User "orders" cannot get resource "leases"';
const rejected = 'Get "https://10.96.0.1:443/apis": dial tcp 10.96.0.1:443: connect: connection refused';

it.each(['create', 'update'])(
  'a failure to %s an object that is named like "lock" is no failed request',
  (verb) => {
    const text = `"Error syncing endpoint slices" err="failed to ${verb} lockwarden-x2b4k EndpointSlice for Service a/lockwarden: not found"`;
    expect(parseRemark(text)).toBeNull();
  },
);

describe('the log of a candidate', () => {
  it.each<[string, typeof klog]>([
    ['klog', klog],
    ['klog’s JSON', (second, msg) => JSON.stringify({ ts: Date.parse(time(second)), msg })],
    [
      'zap’s JSON',
      (second, msg) => JSON.stringify({ level: 'error', ts: Date.parse(time(second)) / 1_000, msg }),
    ],
    ['zap’s console format', (second, text) => `${time(second)}\tERROR\t${text}`],
    [
      'a container runtime’s JSON',
      (second, text) => JSON.stringify({ log: klog(second, text), time: time(second) }),
    ],
    [
      'kubectl, from a pod in another zone',
      (second, text) => `${time(second)} ${klog(second, text).replace(' 03', ' 05')}`,
    ],
  ])('is read from %s', (_, format) => {
    const lines = [acquired, read(22, denied), read(28, denied), gaveUp];
    const [incident, ...others] = incidentsOf(lines, format);
    expect([incident, others]).toMatchObject([
      { lock: 'lease/team/orders', cause: 'Forbidden', time: time(30) },
      [],
    ]);
    expect(incident?.evidence.join(' ')).toContain(denied);
  });

  it.each([
    ['ControlPlaneUnavailable', rejected],
    ['ControlPlaneUnavailable', 'etcdserver: request timed out'],
    ['Throttled', 'the server has received too many requests and has asked us to try again later'],
    ['Forbidden', 'Unauthorized'],
    ['Unknown', 'context deadline exceeded'],
    ['Unknown', 'client rate limiter Wait returned an error: context deadline exceeded'],
  ])('gives %s for the error `%s`', (cause, error) => {
    expect(incidentsOf([acquired, read(22, error), read(29, error), gaveUp])).toMatchObject([{ cause }]);
  });

  it('blames a webhook, and not the connection error that it quotes', () => {
    const failed = `Failed to update lock: Internal error occurred: failed calling webhook "a.example.com": ${rejected}`;
    expect(incidentsOf([acquired, [22, failed], [28, failed], gaveUp])).toMatchObject([
      { cause: 'BlockedByAdmission', group: 'the webhook a.example.com' },
    ]);
  });

  it('blames the outage, and not the denials of an API server that has just started', () => {
    const lines = [acquired, read(21, rejected), read(26, denied), read(28, denied), gaveUp];
    expect(incidentsOf(lines)).toMatchObject([{ cause: 'ControlPlaneUnavailable' }]);
  });

  it('does not blame one failure that the leader outlived', () => {
    expect(incidentsOf([acquired, read(17, denied), gaveUp])).toMatchObject([{ cause: 'Unknown' }]);
  });

  it('reports Forbidden for a candidate that could never read its lock', () => {
    const lines: Lines = [
      [0, 'attempting to acquire leader lease team/orders...'],
      read(1, denied),
      read(4, denied),
    ];
    expect(incidentsOf(lines)).toMatchObject([{ lock: 'lease/team/orders', cause: 'Forbidden' }]);
  });

  it.each<[string, Lines]>([
    ['failures that the leader survived', [acquired, read(20, denied), read(22, denied)]],
    ['a stop on request', [acquired, [30, 'failed to renew lease team/orders: context canceled']]],
    [
      'a follower during an outage',
      [[0, 'lock is held by a and has not yet expired'], read(20, rejected), read(22, rejected)],
    ],
    [
      'a thief that lockwarden rejects',
      [20, 22].map((second) =>
        read(second, 'admission webhook "lockwarden.dev" denied the request: PrematureTakeover'),
      ),
    ],
  ])('has no incident for %s', (_, lines) => expect(incidentsOf(lines)).toEqual([]));
});

it.each([
  ['not-expired.leases.lockwarden.dev', []],
  ['other.example.com', ['BlockedByAdmission']],
])('a failed call of %s in the line after an error gives the incidents %j', (name, causes) => {
  const lines = [
    [
      1,
      `${time(1)} ERROR LeaderElector - Exception occurred while acquiring lock 'LeaseLock: team - orders (b)'`,
    ],
    [
      1,
      `KubernetesClientException: Failure executing: PATCH. Message: failed calling webhook "${name}": connection refused`,
    ],
  ] as const;
  expect(incidentsOf(lines, (_, text) => text).map(({ cause }) => cause)).toEqual(causes);
});
