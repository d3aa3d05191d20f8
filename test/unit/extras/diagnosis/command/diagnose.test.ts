import { describe, expect, it } from 'vitest';
import {
  runDiagnoseCommand,
  type DiagnoseOptions,
} from '../../../../../src/extras/diagnosis/command/diagnose.ts';
import { separateLockArgument } from '../../../../../src/extras/diagnosis/command/flags.ts';
import { runLocksCommand } from '../../../../../src/commands/locks/locks.ts';
import { runReplayCommand } from '../../../../../src/extras/preflight/replay/replay.ts';
import { runReviewTimelineCommand } from '../../../../../src/commands/review/timeline.ts';
import { newLoss } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import type { LockLossIncident } from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import {
  leaseObject,
  nodeLease,
  podObject,
  timeAt,
  type LeaseState,
  type PodState,
} from '../../diagnosis/objects.ts';
import { orders, t0 } from '../../../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../../../support/inspect/cluster.ts';
import { at, bypassLine, changeLine, rejectionLine } from '../../../../support/inspect/log-lines.ts';
import { temporaryFiles } from '../../../../support/commands/files.ts';
import { resultOf } from '../../../../support/commands/io.ts';
import { violationEvent } from '../../../../../src/webhook/log/rejection-event.ts';
import type { RejectionRecord } from '../../../../../src/webhook/log/record-schema.ts';
import { processIo } from '../../../../../src/commands/cli/io.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => (cluster = started));
const { fileOf } = temporaryFiles();
const lockwardenNamespace = 'lockwarden-system';
const pods = '/api/v1/namespaces/team/pods';

function setUp(lease: LeaseState, pod: PodState | null, nodeReported = -3): void {
  const objects = pod === null ? [] : [podObject('a', pod)];
  cluster.lists.set('/apis/coordination.k8s.io/v1/namespaces/team/leases', [leaseObject(orders, lease)]);
  cluster.lists.set(pods, objects);
  for (const each of objects) cluster.objects.set(`${pods}/a`, each);
  cluster.objects.set(
    '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/node-1',
    nodeLease(nodeReported),
  );
}

function run(options: Partial<DiagnoseOptions> = {}) {
  const usual = { log: [], auditLog: [], allNamespaces: false, lockwardenNamespace, output: 'text' } as const;
  const hasFiles = options.log !== undefined || options.auditLog !== undefined;
  return resultOf((io) => runDiagnoseCommand({ ...usual, ...(!hasFiles && { kubeconfig }), ...options }, io));
}

async function incidentsOf(options: Partial<DiagnoseOptions> = {}): Promise<readonly LockLossIncident[]> {
  return (JSON.parse((await run({ ...options, output: 'json' })).text) as { incidents: LockLossIncident[] })
    .incidents;
}

const healthy = { holder: 'a_1', renewed: -1, acquired: -600 };
const silent = { ...healthy, renewed: -120 };
const oom = { ended: { at: -620, exitCode: 137, reason: 'OOMKilled' } };

describe('lockwarden diagnose without lockwarden', () => {
  it.each<[string, readonly string[], LeaseState, PodState | null, number?]>([
    ['a healthy leader', [], healthy, {}],
    [
      'a lock that an uninstalled program has left',
      [],
      { ...healthy, renewed: -200_000, acquired: -300_000 },
      null,
    ],
    ['a Lease that was never renewed', [], { ...silent, acquired: -120 }, {}],
    ['a lock that has expired while its pod runs', ['NoCandidate'], silent, {}],
    ['a lock that has expired with its node', ['NodeLost'], silent, {}, -125],
    ['a container that ended with the renewals', ['Crashed'], silent, { ended: { at: -119, exitCode: 2 } }],
    [
      'a container that ended at the renew deadline',
      ['Unknown'],
      silent,
      { ended: { at: -108, exitCode: 1 } },
    ],
    [
      'the only replica, back after it ran out of memory',
      ['OutOfMemory'],
      { ...healthy, transitions: 1 },
      oom,
    ],
    ['a restart under the same identity', ['OutOfMemory'], { ...healthy, holder: 'a', acquired: -900 }, oom],
    ['a holder whose predecessor is gone', ['Unknown'], { ...healthy, transitions: 1 }, {}],
  ])('finds for %s: %j', async (_, causes, lease, pod, nodeReported) => {
    setUp(lease, pod, nodeReported);
    expect((await incidentsOf()).map(({ cause }) => cause)).toEqual(causes);
    expect(cluster.asked.filter((each) => !each.startsWith('GET '))).toEqual([]);
  });

  it('gives the value to change, and says what it could not read', async () => {
    setUp({ ...healthy, transitions: 1 }, oom);
    cluster.forbidden.add('/api/v1/namespaces/team/events').add(`${pods}/a/log`);
    const { text, exitCode } = await run();
    expect(exitCode).toBe(0);
    expect(text).toMatch(/^OutOfMemory: lease\/team\/orders\n.*no leader for 20 s$/m);
    expect(text).toContain('Raise the memory limit of 64Mi');
    expect(text).toMatch(
      /Events were not read[^]*no pod of lockwarden runs[^]*logs of candidates were not read/,
    );
  });

  it('does not send the reader to lockwarden’s log, which it reads by itself', async () => {
    setUp({ ...healthy, transitions: 1 }, {});
    expect(await incidentsOf()).toMatchObject([
      { advice: 'The audit log (diagnose --audit-log) would tell.' },
    ]);
  });

  it('keeps to the lock and the time that it is asked about', async () => {
    setUp({ ...healthy, transitions: 1 }, oom);
    expect(await incidentsOf({ lock: 'lease/team/orders', since: '1h' })).toHaveLength(1);
    expect(await incidentsOf({ since: '5m' })).toEqual([]);
    expect((await run({ lock: 'other' })).text).toMatch(
      /^There is no lock called other in team, and no incident[^]*there is no such lock/,
    );
  });

  it('starts at the given time by the cluster’s clock, although the user’s is a day ahead', async () => {
    setUp({ ...healthy, transitions: 1 }, oom);
    const since = new Date(t0 - 60_000).toISOString();
    const options = { log: [], auditLog: [], allNamespaces: false, lockwardenNamespace, kubeconfig, since };
    const { text } = await resultOf((io) => {
      const clock = { ...io.clock, wallMs: () => t0 + 86_400_000 };
      return runDiagnoseCommand({ ...options, output: 'json' }, { ...io, clock });
    });
    expect(JSON.parse(text)).toMatchObject({ since: since.replace('.000', ''), incidents: [] });
  });

  it('does not deny a lock of a kind that it could not list', async () => {
    setUp(healthy, {});
    cluster.forbidden.add('/apis/coordination.k8s.io/v1/namespaces/team/leases');
    const { text, exitCode } = await run({ lock: 'orders' });
    expect(exitCode).toBe(0);
    expect(text).toMatch(
      /^No lock called orders was found in team, but not every kind of lock could be listed\.[^]*Leases are left out/,
    );
    expect(text).not.toMatch(/there is no (such )?lock/i);
    expect((await run({ lock: 'configmap/orders' })).text).toMatch(
      /^There is no lock called configmap\/orders/,
    );
  });
});

const crash = {
  loss: newLoss({
    lock: 'lease/team/orders',
    ending: 'expired',
    holder: 'a\u001b[2J',
    pod: 'team/a',
    atMs: t0 - 300_000,
    leaseMs: 15_000,
    isLastRenewal: true,
    isElection: true,
    next: { holder: 'b', atMs: t0 - 283_000 },
  }),
  facts: [
    { kind: 'of a later version' },
    {
      kind: 'ended',
      atMs: t0 - 299_000,
      pod: 'team/a',
      container: 'main',
      isOnly: true,
      exitCode: 137,
      reason: '',
      restarts: 0,
      memoryLimit: null,
    },
  ],
};
const line = `${JSON.stringify({ level: 'info', time: timeAt(-280), msg: 'lock lost its leader', observed: JSON.stringify(crash) })}\n`;

describe('an incident that replicas have recorded', () => {
  it('counts once, however many have logged it, and is shown without control characters', async () => {
    const log = [fileOf(line), fileOf(line)];
    expect(await incidentsOf({ log })).toMatchObject([
      { cause: 'Crashed', leaderlessMs: 16_000, nextHolder: 'b' },
    ]);
    expect((await run({ log })).text).not.toContain('\u001b');
    expect(cluster.asked).toEqual([]);
  });

  it.each([
    ['team', ['Crashed']],
    ['other', []],
  ])('is read from an Event in %s as %j', async (namespace, causes) => {
    setUp({ ...healthy, holder: 'b' }, null);
    const annotations = { 'lockwarden.dev/incident': JSON.stringify(crash) };
    const metadata = { namespace, name: 'event', resourceVersion: '1', annotations };
    cluster.lists.set('/api/v1/namespaces/team/events', [{ metadata, involvedObject: orders }]);
    expect((await incidentsOf()).map(({ cause }) => cause)).toEqual(causes);
  });

  it('ends the dead holder’s span in the timeline', async () => {
    const options = {
      lock: 'orders',
      namespace: 'team',
      files: [fileOf(line)],
      cluster: false,
    };
    const { text } = await resultOf(({ stdout }) =>
      runReviewTimelineCommand(
        { ...options, lockwardenNamespace, output: 'json' },
        { ...processIo(), stdout },
      ),
    );
    expect(JSON.parse(text)).toMatchObject({
      spans: [
        { kind: 'held', to: timeAt(-299) },
        { kind: 'free', cause: 'Crashed', durationMs: 16_000 },
        { holder: 'b' },
      ],
    });
  });
});

describe('a file', () => {
  it('is an error, and not a clean result, if it is about no election', async () => {
    await expect(run({ log: [fileOf('hello\n')] })).rejects.toThrow(
      /no line of lockwarden or about an election/,
    );
  });

  it('without times has its incident, and says what is missing', async () => {
    const log = [fileOf('INFO:leaderelection:Error retrieving resource lock orders as Forbidden\n')];
    expect((await run({ log, since: '1h' })).text).toMatch(
      /^Forbidden: the lock orders\n +- A candidate could not[^]*kubectl logs --timestamps/m,
    );
  });

  it('ends with one whole remedy, and has the others and the sources in -o wide', async () => {
    const log = ['billing', 'orders'].map((name, index) =>
      fileOf(`${timeAt(100 * index)} failed to renew lease team/${name}: timed out\n`),
    );
    const { text } = await run({ log });
    const { text: wide } = await run({ log, output: 'wide' });
    expect(text.match(/To survive it|"names":\["\w+"\]|Read:|1 other lock/g)).toEqual([
      'To survive it',
      'To survive it',
      '"names":["orders"]',
      '1 other lock',
    ]);
    expect(wide.match(/"names":\["\w+"\]|Read:/g)).toEqual([
      '"names":["billing"]',
      '"names":["orders"]',
      'Read:',
    ]);
    // The logs do not show how long the locks had no leader, so only the time of each loss is given.
    expect(text.match(/(?<=^Unknown: .*\n).*/gm)).toEqual([
      '  2026-03-01T12:00:00Z',
      '  2026-03-01T12:01:40Z',
    ]);
  });

  it('has its lines counted, and its failures shown although they cost no lock', async () => {
    const lines = [
      'successfully acquired lease team/orders',
      'error retrieving resource lock team/orders: Unauthorized',
      'ready',
    ];
    const log = [fileOf(lines.map((each, index) => `${timeAt(100 * index)} ${each}\n`).join(''))];
    const { text } = await run({ log, output: 'wide' });
    expect(text).toMatch(
      /^1 request for a lock failed, but no leader is known to be lost[^]*Unauthorized[^]*3 lines, 2 about an election\nSeen: all/,
    );
    expect(text).not.toContain('No incident');
  });

  it('of lockwarden does not pass for a candidate’s', async () => {
    const led = (second: number) =>
      JSON.stringify({
        level: 'info',
        time: timeAt(second),
        lock: 'lockwarden-system/lockwarden',
        msg: 'became leader',
      });
    const text = [led(0), led(600).replace('became leader', 'leadership lost')].join('\n');
    expect(await incidentsOf({ log: [fileOf(text)] })).toEqual([]);
  });

  it('says that it has incidents of another lock than the one that is asked about', async () => {
    expect((await run({ log: [fileOf(line)], lock: 'ordrs' })).text).toContain('1 incident of other locks');
  });

  it('says so too if the cluster is read for another namespace', async () => {
    const textFor = async (namespace: string) =>
      (await run({ log: [fileOf(line)], kubeconfig, namespace })).text;
    expect(await textFor('default')).toContain('1 incident of other locks');
    expect(await textFor('team')).not.toContain('of other locks');
  });

  it('is not taken for a lock if the flag is missing, unlike a program or a folder', () => {
    const options = {
      log: [],
      auditLog: [],
      allNamespaces: false,
      lockwardenNamespace,
      output: 'text',
    } as const;
    for (const lock of [fileOf(line, 'orders.log'), fileOf(line, 'output'), '-'])
      expect(() => separateLockArgument({ ...options, lock })).toThrow(
        'is a file, not a lock: give files after --log',
      );
    for (const lock of [process.execPath, import.meta.dirname, 'orders', 'lease/orders.log'])
      expect(separateLockArgument({ ...options, lock })).toMatchObject({ lock });
  });

  it('may be one of several after the flag, with the lock behind them', () => {
    const log = [fileOf(line), fileOf(line), 'missing.log'];
    const options = { auditLog: [], allNamespaces: false, lockwardenNamespace, output: 'text' } as const;
    expect(separateLockArgument({ ...options, log: [...log, 'lease/orders'] })).toMatchObject({
      log,
      lock: 'lease/orders',
    });
  });
});

describe('an audit log', () => {
  function audited(
    second: number,
    pod: string,
    verb: string,
    name: string,
    code: number,
    message = '',
  ): string {
    const extra = {
      'authentication.kubernetes.io/pod-name': [pod],
      'authentication.kubernetes.io/pod-uid': [pod],
    };
    return JSON.stringify({
      kind: 'Event',
      apiVersion: 'audit.k8s.io/v1',
      level: 'Request',
      stage: 'ResponseComplete',
      auditID: `${second} ${name}`,
      verb,
      user: { username: 'system:serviceaccount:team:app', extra },
      objectRef: { apiGroup: 'coordination.k8s.io', resource: 'leases', namespace: 'team', name },
      responseStatus: { code, message },
      requestObject:
        verb === 'get' ? undefined : leaseObject({ ...orders, name }, { holder: pod, renewed: second }),
      requestReceivedTimestamp: timeAt(second),
      stageTimestamp: timeAt(second),
    });
  }
  const failing = (second: number) =>
    audited(second, 'a', 'update', 'orders', 500, 'failed calling webhook "rules.example.com"');
  const lines = [
    audited(0, 'a', 'create', 'orders', 201),
    audited(2, 'a', 'update', 'orders', 200),
    ...[4, 8, 13].map(failing),
    ...[5, 9].map((second) => audited(second, 'b', 'get', 'billing', 403)),
  ];

  it.each([
    ['with objects', lines],
    ['without objects', lines.map((each) => each.replace('"Request"', '"Metadata"'))],
  ])('shows failed renewals and a candidate without permissions, %s', async (_, events) => {
    expect(await incidentsOf({ auditLog: [fileOf(events.join('\n'))] })).toMatchObject([
      { lock: 'lease/team/orders', cause: 'BlockedByAdmission', group: 'the webhook rules.example.com' },
      { lock: 'lease/team/billing', cause: 'Forbidden' },
    ]);
  });

  it('has no incident for a leader that renewed again in time', async () => {
    const kept = [...lines.slice(0, 4), audited(10, 'a', 'update', 'orders', 200)];
    expect(await incidentsOf({ auditLog: [fileOf(kept.join('\n'))] })).toEqual([]);
  });

  it.each([[[0, 2]], [[4, 6]], [[2, 4]]])(
    'has no incident if only the renewals at %j s lack their objects',
    async (bare) => {
      const events = [0, 2, 4, 6].map((second) =>
        audited(second, 'a', 'update', 'orders', 200).replace(
          '"Request"',
          bare.includes(second) ? '"Metadata"' : '$&',
        ),
      );
      expect(await incidentsOf({ auditLog: [fileOf(events.join('\n'))] })).toEqual([]);
    },
  );

  it.each([10, 60])(
    'has an incident although another pod wrote at %i s without an object',
    async (second) => {
      const events = [
        ...[0, 2, 4].map((each) => audited(each, 'a', 'update', 'orders', 200)),
        audited(second, 'b', 'update', 'orders', 200).replace('"Request"', '"Metadata"'),
        audited(62, 'b', 'update', 'orders', 200),
      ];
      const auditLog = [fileOf(events.join('\n'))];
      expect(await incidentsOf({ auditLog })).toMatchObject([{ holder: 'a' }]);
      expect((await run({ auditLog })).text).toContain('Leases without their content');
    },
  );

  it.each([
    ['update', 200, true],
    ['get', 200, false],
    ['get', 403, false],
  ])('with a last %s answered by %i is said to lack reads: %s', async (verb, code, lacksReads) => {
    const events = [audited(0, 'a', 'update', 'orders', 200), audited(2, 'a', verb, 'orders', code)];
    const { text } = await run({ auditLog: [fileOf(events.join('\n'))] });
    expect(text.includes('has no read of a lock')).toBe(lacksReads);
  });

  it('is rejected if none of its events can be read', async () => {
    const undated = lines.join('\n').replaceAll('requestReceivedTimestamp', 'received');
    await expect(run({ auditLog: [fileOf(undated)] })).rejects.toThrow('7 events could not be read');
  });

  it.each([
    [[1, 2, 3], /Seen: all of the 2s/],
    [[1, 3], /Seen: only single records[^]*lacks writes to 1 lock, such as lease\/team\/orders/],
  ])('counts as seen only if no write is missing: versions %j', async (versions, words) => {
    const objectAt = (version: number) => ({
      kind: 'Lease',
      metadata: { namespace: 'team', name: 'orders', resourceVersion: String(version) },
      spec: { holderIdentity: 'a', leaseDurationSeconds: 15, renewTime: timeAt(version) },
    });
    const events = versions.map((version) =>
      JSON.stringify({
        kind: 'Event',
        apiVersion: 'audit.k8s.io/v1',
        auditID: String(version),
        stage: 'ResponseComplete',
        verb: 'update',
        user: { username: 'a' },
        objectRef: { resource: 'leases', apiGroup: 'coordination.k8s.io', namespace: 'team', name: 'orders' },
        responseStatus: { code: 200 },
        requestObject: objectAt(version - 1),
        responseObject: objectAt(version),
        requestReceivedTimestamp: timeAt(version),
        stageTimestamp: timeAt(version),
      }),
    );
    expect((await run({ auditLog: [fileOf(events.join('\n'))] })).text).toMatch(words);
  });

  it('says if it lacks the lock that is asked about', async () => {
    const textFor = async (lock: string) => (await run({ lock, auditLog: [fileOf(lines.join('\n'))] })).text;
    expect(await textFor('lease/ordrs')).toContain('no request for such a lock');
    expect(await textFor('lease/orders')).not.toContain('no request');
  });

  it('has its incidents shown by replay too', async () => {
    const options = { files: [fileOf(lines.join('\n'))], policies: [], records: false, lockwardenNamespace };
    const { text } = await resultOf((io) => runReplayCommand({ ...options, output: 'table' }, io));
    expect(text).toMatch(
      /BlockedByAdmission: the webhook rules\.example\.com[^]*Forbidden: lease\/team\/billing/,
    );
  });
});

describe('lockwarden locks', () => {
  const retaken = { ...healthy, transitions: 3 };
  it.each<[readonly string[], LeaseState, PodState]>([
    [[], retaken, oom],
    [['restarts'], retaken, { ...oom, restarts: 3 }],
    [[], retaken, { ended: { at: -5_000, exitCode: 1 }, restarts: 3 }],
    [['expired', 'no-candidate'], silent, {}],
  ])('has the findings %j', async (codes, lease, pod) => {
    setUp(lease, pod);
    const options = { kubeconfig, lockwardenNamespace, allNamespaces: false, watch: false };
    const { text } = await resultOf((io) =>
      runLocksCommand({ ...options, sortBy: 'name', output: 'json' }, io),
    );
    expect([...text.matchAll(/"code": "([a-z-]+)"/g)].map(([, code]) => code)).toEqual(codes);
  });

  it('says that the lock of an uninstalled program is abandoned', async () => {
    setUp({ ...silent, holder: 'app-7d4b9c8f6d-bbbbb_1' }, null);
    cluster.lists.set('/apis/apps/v1/replicasets', []);
    const options = { kubeconfig, lockwardenNamespace, allNamespaces: false, watch: false };
    const { text } = await resultOf((io) =>
      runLocksCommand({ ...options, sortBy: 'name', output: 'json' }, io),
    );
    expect(text).toMatch(/"code": "abandoned",\s+"message": "the workload team\/app has no pod/);
    expect(text).not.toContain('pod-gone');
  });
});

describe('a release that bypassed lockwarden', () => {
  const atMs = Date.parse(at('03:00:00'));
  const term = {
    lock: 'lease/team/orders',
    holder: 'a-0',
    leaseMs: 15_000,
    isLastRenewal: true,
    isElection: true,
  };
  const end = {
    ending: 'released',
    releasedMs: atMs + 1_000,
    next: { holder: 'b-0', atMs: atMs + 2_000 },
  } as const;
  const observed = JSON.stringify({ loss: newLoss({ ...term, ...end, atMs }), facts: [] });
  const handover = JSON.stringify({ time: at('03:00:03'), msg: 'lock lost its leader', observed });
  const diagnosed = (...lines: readonly string[]) =>
    incidentsOf({ log: [fileOf(lines.join('\n'), 'own.log')] });

  it('is no orderly handover, and the advice is about the way to lockwarden', async () => {
    const [incident] = await diagnosed(handover, bypassLine(at('03:00:01')));
    expect(incident?.cause).toBe('Unknown');
    expect(incident?.evidence.join()).toContain('no replica of lockwarden had allowed that write');
    expect(incident?.evidence[0]).toContain('It is not known whether a-0 gave up the lock itself.');
    expect(incident?.leaderlessMs).toBeNull();
    expect(incident?.advice).toContain('every API server reaches its pods');
  });

  it.each([{ lock: 'lease/team/other' }, { holder: 'b-0' }, { atMs: atMs - 60_000 }])(
    'does not concern another term: %j',
    async (fields) =>
      expect(await diagnosed(handover, bypassLine(at('03:00:01'), fields))).toMatchObject([
        { cause: 'Released' },
      ]),
  );
});

describe('a lock that a job has deleted', () => {
  const requester = 'system:serviceaccount:ops:janitor';
  const deletion = rejectionLine('03:12:01', {
    msg: 'lock write audited',
    reason: 'LiveLockDeleted',
    requester,
  });
  const creation = { operation: 'CREATE', transition: 'create-held' };
  const standby = { ...creation, reason: 'PrematureRecreation', rule: 'C3' };

  it.each([
    ['is rejected', [rejectionLine('03:12:03', standby), changeLine('03:12:04', null, 'a-0', creation)]],
    [
      'takes it',
      [
        rejectionLine('03:12:03', { ...standby, msg: 'lock write audited' }),
        changeLine('03:12:03', null, 'b-0', creation),
      ],
    ],
  ])('names the job once, with what helps, if a standby %s', async (_, lines) => {
    const { text } = await run({ log: [fileOf(`${[deletion, ...lines].join('\n')}\n`)] });
    expect(text.match(/ops\/janitor deleted|Stop ops\/janitor from deleting/g)).toHaveLength(2);
    expect(text).not.toContain('Find what deletes');
  });

  /** Runs `diagnose` as a team that may read only its namespace, which has the Event of the deletion. */
  async function asTeam(
    fields: Partial<RejectionRecord> = {},
    output: 'text' | 'wide' = 'text',
  ): Promise<string> {
    setUp(healthy, {});
    const { regarding, reason, note } = violationEvent({
      ...(JSON.parse(deletion) as RejectionRecord),
      enforcement: 'Audit',
      ...fields,
    });
    const metadata = { namespace: 'team', name: 'event', uid: 'event', resourceVersion: '1' };
    cluster.lists.set('/api/v1/namespaces/team/events', [
      { metadata, involvedObject: regarding, reason, message: note, eventTime: timeAt(-30) },
    ]);
    const usual = cluster.intercept;
    cluster.intercept = (asked) => {
      const { pathname } = asked.url;
      if (/^\/apis?\/./.test(pathname) && !pathname.includes('/namespaces/team'))
        cluster.forbidden.add(pathname);
      return usual(asked);
    };
    return (await run({ output })).text;
  }

  it('names the job first to a team, from the Events, and has one line on what it may not read', async () => {
    const text = await asTeam();
    expect(text).toMatch(/^ops\/janitor deleted lease\/team\/orders while it was held\.\nStop ops\/janitor /);
    expect(text.match(/may not|grant|Next:/g)).toEqual(['may not']);
    expect(await asTeam({}, 'wide')).toContain('grant it');
  });

  it.each<[string, Partial<RejectionRecord>]>([
    ['was rejected', { enforcement: 'Deny' }],
    ['cleaned up a lock that is still gone', { name: 'gone' }],
    [
      'the garbage collector made',
      { requester: 'system:serviceaccount:kube-system:generic-garbage-collector' },
    ],
    ['is claimed for another namespace', { namespace: 'other' }],
  ])('blames nobody for a deletion that %s', async (_, fields) =>
    expect(await asTeam(fields)).not.toContain('while it was held'),
  );
});
