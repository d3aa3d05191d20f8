/** The same incident in the ways that people save it, and the evidence around it in one file. */
import { describe, expect, it } from 'vitest';
import { formatIncidents } from '../../../../../src/extras/diagnosis/command/incident-text.ts';
import { causesIn, diagnosed, klog, startMs, time } from '../../../../support/extras/diagnosis/diagnosis.ts';

type Line = readonly [second: number, text: string];

const url = (name = 'orders'): string =>
  `"https://10.96.0.1:443/apis/coordination.k8s.io/v1/namespaces/team/leases/${name}?timeout=5s"`;
const read = (second: number, error: string, name = 'orders'): Line => [
  second,
  `error retrieving resource lock team/${name}: ${error}`,
];
const hung = (second: number, name = 'orders'): Line =>
  read(second, `Get ${url(name)}: context deadline exceeded`, name);
const gaveUp = (second: number, name = 'orders'): Line => [
  second,
  `failed to renew lease team/${name}: timed out waiting for the condition`,
];
const standing: Line = [0, 'attempting to acquire leader lease team/orders...'];
const acquired = (second = 1): Line => [second, 'successfully acquired lease team/orders'];
const rejected = `Get ${url()}: dial tcp 10.96.0.1:443: connect: connection refused`;
const denied = 'leases.coordination.k8s.io "orders" is forbidden: User "canary" cannot get resource "leases"';
const conflict =
  'Failed to update lock: Operation cannot be fulfilled on leases.coordination.k8s.io "orders": the object has been modified';
const outage = [standing, acquired(), read(62, rejected), read(68, rejected), gaveUp(70)];
const asKlog = (lines: readonly Line[]): string[] => lines.map((line) => klog(...line));
const every = (stepS: number, count: number, lineOf: (second: number) => Line): Line[] =>
  Array.from({ length: count }, (_, index) => lineOf(2 + index * stepS));
const cell = (text: string): string => `"${text.replaceAll('"', '""')}"`;

describe('one outage', () => {
  const pod = 'orders-7d4b9c8f6d-x2x4z';
  const formats: readonly (readonly [
    string,
    (second: number, text: string, pod: string) => string,
    header?: string,
  ])[] = [
    ['kubectl --prefix', (s, text, name) => `[pod/${name}/main] ${klog(s, text)}`],
    ['stern', (s, text, name) => `${name} main ${klog(s, text)}`],
    [
      'stern in colour, with namespaces',
      (s, text, name) => `team \u001b[32m${name}\u001b[0m main ${time(s)} ${text}`,
    ],
    [
      'CSV with the time last',
      (s, text, name) => `${cell(text)},${name},${time(s)}`,
      'textPayload,resource.labels.pod_name,timestamp',
    ],
    [
      'CSV of Azure',
      (s, text, name) => `"3/1/2026, 3:${time(s).slice(14, 23)} AM",${name},${cell(text)}`,
      'TimeGenerated [UTC],PodName,LogMessage',
    ],
    [
      'Cloud Logging',
      (s, textPayload, name) =>
        JSON.stringify({ textPayload, resource: { labels: { pod_name: name } }, timestamp: time(s) }),
    ],
    [
      'Fluent Bit',
      (s, msg, name) =>
        JSON.stringify({ log: JSON.stringify({ ts: time(s), msg }), kubernetes: { pod_name: name } }),
    ],
    ['journald', (s, text, name) => `Mar 01 ${time(s).slice(11, 19)} ${name} k3s[81]: ${text}`],
    [
      'journald’s JSON',
      (s, MESSAGE, name) =>
        JSON.stringify({ MESSAGE, _HOSTNAME: name, __REALTIME_TIMESTAMP: `${startMs + s * 1_000}000` }),
    ],
  ];

  it.for(formats)('is found in %s, in any order, beside the errors of another pod', ([, format, header]) => {
    const others = [61, 65, 69].map((second) => format(...read(second, denied), 'orders-5f6b7c8d9-bbbbb'));
    const lines = [...others, ...outage.map((line) => format(...line, pod))];
    for (const ordered of [lines, lines.toReversed()]) {
      const { incidents, otherFailures } = diagnosed([
        [...(header === undefined ? [] : [header]), ...ordered],
      ]);
      expect(incidents).toMatchObject([
        { lock: 'lease/team/orders', cause: 'ControlPlaneUnavailable', time: time(70) },
      ]);
      expect(otherFailures).toMatchObject([{ count: 3, message: denied }]);
    }
  });

  it('is found in a list on one line, and in a log without times', () => {
    const list = JSON.stringify(
      outage.map(([second, text]) => ({ '@timestamp': time(second), '@message': text })),
    );
    expect(causesIn([list])).toEqual(['ControlPlaneUnavailable']);
    expect(causesIn(outage.map(([, text]) => text))).toEqual(['ControlPlaneUnavailable']);
  });

  it('counts once if klog has a local time without a year, and the last words have neither', () => {
    const lastWords = JSON.stringify({ ts: '2023-03-01T01:01:10Z', error: 'leader election lost' });
    expect(diagnosed([[...asKlog(outage), lastWords]]).incidents).toMatchObject([
      { time: '2023-03-01T01:01:10.000Z' },
    ]);
  });
});

describe('a candidate that never wins', () => {
  it.each([
    ['ControlPlaneUnavailable', rejected],
    ['Unknown', `Get ${url()}: dial tcp 10.96.0.1:443: i/o timeout`],
    [
      'BadCertificate',
      `Get ${url()}: tls: failed to verify certificate: x509: certificate has expired or is not yet valid`,
    ],
    ['NamespaceMissing', 'namespaces "team" not found'],
    ['Forbidden', 'Unauthorized'],
    ['Unknown', 'an error that nobody has seen before'],
  ])('has the cause %s for `%s`', (cause, error) => {
    expect(causesIn(asKlog([standing, ...every(4, 30, (second) => read(second, error))]))).toEqual([cause]);
  });

  it('has an incident if it wins after minutes, and none after the seconds that a new cluster needs', () => {
    const after = (count: number) =>
      causesIn(asKlog([standing, ...every(4, count, (s) => read(s, denied)), acquired(4 * count + 4)]));
    expect([after(30), after(5)]).toEqual([['Forbidden'], []]);
  });

  it('has an incident although it has led before', () => {
    const later = every(4, 30, (second) => read(3_600 + second, denied));
    expect(causesIn(asKlog([acquired(), [3_600, standing[1]], ...later]))).toEqual(['Forbidden']);
  });

  it('is told to grant the resource that was denied', () => {
    const error =
      'configmaps "orders" is forbidden: User "app" cannot update resource "configmaps" in the namespace "team"';
    const [incident] = diagnosed([asKlog([standing, [2, `Failed to update lock: ${error}`]])]).incidents;
    expect(incident).toMatchObject({
      lock: 'configmap/team/orders',
      advice: expect.stringContaining('on configmaps') as string,
    });
  });
});

describe('a leader with timeouts', () => {
  const slow = (took: string): Line => [
    65,
    `{"msg":"apply request took too long","took":"${took}","expected-duration":"100ms"}`,
  ];
  const webhook = 'Failed to update lock: failed calling webhook "a.example.com": context deadline exceeded';
  it.each<[string, string, readonly Line[]]>([
    ['Unknown', 'nothing else', []],
    ['ControlPlaneUnavailable', 'etcd takes seconds', [slow('7.4s')]],
    ['Unknown', 'etcd takes a fraction of a second', [slow('702.1ms')]],
    ['Unknown', 'etcd was slow long before', [[5, slow('7.4s')[1]]]],
    ['BlockedByAdmission', 'a webhook is named later', [[80, webhook]]],
    ['Unknown', 'one request was unauthorized', [read(58, 'Unauthorized')]],
    [
      'ControlPlaneUnavailable',
      'two other leaders fail too',
      ['a', 'b'].flatMap((name) => [hung(69, name), gaveUp(69, name)]),
    ],
    ['Unknown', 'one other leader fails too', [hung(69, 'billing'), gaveUp(69, 'billing')]],
  ])('has the cause %s if %s', (cause, _, more) => {
    expect([...new Set(causesIn(asKlog([acquired(), hung(69), gaveUp(70), ...more])))]).toEqual([cause]);
  });

  it('does not blame the control plane if only the locks of one pod fail together', () => {
    const lines = asKlog([hung(69), gaveUp(70), hung(69, 'billing'), gaveUp(70, 'billing')]);
    expect(causesIn(lines.map((line) => `[pod/a/main] ${line}`))).toEqual(['Unknown', 'Unknown']);
  });
});

it('finds a lock that was deleted under its leader', () => {
  const gone = 'Failed to update lock: leases.coordination.k8s.io "orders" not found';
  expect(causesIn(asKlog([acquired(), [62, gone], gaveUp(70)]))).toEqual(['LockDeleted']);
});

it('finds one identity in two processes, and does not take an ordinary successor for that', () => {
  const second = asKlog([acquired(60)]);
  expect(causesIn(asKlog([acquired(), [200, conflict]]), second)).toEqual(['SharedIdentity']);
  expect(causesIn(asKlog([acquired()]), second)).toEqual(['Unknown']);
});

it.each<[string, readonly Line[]]>([
  [
    'a signal',
    [
      [60, 'Received SIGTERM, shutting down'],
      [61, 'leader election lost'],
    ],
  ],
  [
    'controller-runtime’s stop',
    [[60, 'error received after stop sequence was engaged {"error": "leader election lost"}']],
  ],
  ['rare failures', [read(600, 'Unauthorized'), hung(1_200), read(4_000, 'Unauthorized')]],
])('has no incident for %s', (_, lines) => expect(causesIn(asKlog([acquired(), ...lines]))).toEqual([]));

it('reads a flapping leader, and prints a summary', () => {
  const lines = Array.from({ length: 1_000 }, (_, index) =>
    outage.map(([s, text]) => `${time(s + 120 * index)} ${text}`),
  ).flat();
  const { incidents } = diagnosed([lines]);
  expect(incidents).toHaveLength(1_000);
  expect(formatIncidents(incidents, false).join('\n').split('\n').length).toBeLessThan(30);
});

describe('the lock of an incident', () => {
  const locksIn = (lines: readonly string[]) => diagnosed([lines]).incidents.map(({ lock }) => lock);

  it('does not take the exception on the next line into its name', () => {
    const lines = [
      `${time(1)} ERROR Error retrieving resource lock team/orders`,
      'io.k8s.ApiException: Forbidden',
    ];
    expect(locksIn(lines)).toEqual(['lease/team/orders']);
  });

  it.each([
    'error initially creating leader election record: configmaps is forbidden: User "a" cannot create resource "configmaps"',
    'error retrieving resource lock team/orders: the server was unable to return a response in the time allotted (get configmaps orders)',
  ])('has the kind that an error names: %s', (error) =>
    expect(locksIn(asKlog([standing, ...every(3, 30, (second) => [second, error])]))).toEqual([
      'configmap/team/orders',
    ]),
  );
});

describe('a candidate that keeps failing', () => {
  const incidentOf = (error: string) =>
    diagnosed([asKlog(every(3, 30, (second) => read(second, error)))]).incidents;

  it.each([
    [`Get ${url()}: dial tcp: lookup api on 10.96.0.10:53: read: connection refused`, 'Unknown', 'DNS'],
    [
      `Get ${url()}: proxyconnect tcp: dial tcp 10.2.2.2:3128: connect: connection refused`,
      'Unknown',
      'network',
    ],
    [`${denied}: GKE Warden authz [denied by managed-namespaces-limitation]`, 'Forbidden', 'no role helps'],
    [
      'unable to create new content in namespace team because it is being terminated',
      'NamespaceMissing',
      'being deleted',
    ],
    ['etcdserver: mvcc: database space exceeded', 'ControlPlaneUnavailable', 'etcd is full'],
  ])('with %s is %s', (error, cause, advice) =>
    expect(incidentOf(error)).toMatchObject([{ cause, advice: expect.stringContaining(advice) as string }]),
  );

  it('is dated by the year that a console has written', () => {
    const lines = [10, 20, 30].map(
      (second) => `Mar 1, 2021 @ 10:00:${second}.000 ${read(second, denied)[1]}`,
    );
    expect(diagnosed([lines]).incidents).toMatchObject([
      { time: expect.stringMatching(/^2021-03-01/) as string },
    ]);
  });
});
