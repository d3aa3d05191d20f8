/** The incidents that `diagnose` finds in an audit log, and the locks that a question covers. */
import { describe, expect, it } from 'vitest';
import {
  runDiagnoseCommand,
  type DiagnoseOptions,
} from '../../../../../src/extras/diagnosis/command/diagnose.ts';
import { newLoss } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import type { LockLossIncident } from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import { timeAt } from '../../diagnosis/objects.ts';
import { temporaryFiles } from '../../../../support/commands/files.ts';
import { resultOf } from '../../../../support/commands/io.ts';
import { a, b, c, Scene } from './support/scene.ts';

const { fileOf } = temporaryFiles();

async function diagnosed(log: string | null, options: Partial<DiagnoseOptions> = {}) {
  const auditLog = log === null ? [] : [fileOf(log)];
  const usual = { log: [], auditLog, allNamespaces: false, lockwardenNamespace: 'own' };
  const { text } = await resultOf((io) => runDiagnoseCommand({ ...usual, ...options, output: 'json' }, io));
  const data = JSON.parse(text) as { incidents: LockLossIncident[]; writers: object[]; limits: string[] };
  return { ...data, causes: data.incidents.map(({ cause }) => cause), limits: data.limits.join('\n') };
}

/** Another lock, whose renewals show that the log goes on. */
const until = (scene: Scene, second: number): string =>
  scene.leads('far-0', [0, second], { lock: 'far', account: 'team:far' }).log;

describe('a write that leaves the renew time alone', () => {
  const edited = (second: number, spec: object): Scene =>
    new Scene('RequestResponse').leads(a, [0, 20]).leads('server', [second, second], {
      account: 'kube-system:coordinator',
      identity: `${a}_1`,
      spec: { acquireTime: timeAt(0), renewTime: timeAt(20), ...spec },
    });

  it('does not make the holder a stranger to its own release', async () => {
    const { log } = edited(20.5, { preferredHolder: `${b}_1` })
      .leads(a, [21, 21], { identity: '' })
      .leads(b, [22, 40], { transitions: 1 });
    expect((await diagnosed(log)).incidents).toMatchObject([{ cause: 'Released', pod: `team/${a}` }]);
  });

  it.each([{ preferredHolder: `${b}_1` }, {}])('does not lengthen the lease: %j', async (spec) => {
    const { log } = edited(30, spec).leads(b, [36, 60], { transitions: 1 });
    expect((await diagnosed(log)).incidents).toMatchObject([{ cause: 'Unknown', leaderlessMs: 16_000 }]);
  });

  it('does not hide a theft', async () => {
    const { log } = edited(21, { preferredHolder: `${b}_1` }).leads(b, [23, 40], { transitions: 1 });
    expect((await diagnosed(log)).causes).toEqual(['TakenEarly']);
  });
});

describe('the end of a log without objects', () => {
  const labelled = (second: number): Scene =>
    new Scene('Metadata').leads(a, [0, 20]).leads(b, [second, second], { account: 'tools:labeller' });

  it('has a lock without a leader, although somebody labelled it long ago', async () =>
    expect((await diagnosed(until(labelled(25), 120))).incidents).toMatchObject([
      { pod: `team/${a}`, ongoing: true },
    ]));

  it('claims no vacancy if another client may just have taken the lock', async () =>
    expect((await diagnosed(until(labelled(118), 120))).incidents).toEqual([]));
});

describe.each(['RequestResponse', 'Metadata'])(
  'a leader that renews every 15 s, at the level %s',
  (level) => {
    const slow = { every: 15 };
    const failing = (fromSecond: number, toSecond: number): Scene =>
      new Scene(level).leads(a, [fromSecond, 60], slow).leads(a, [75.5, toSecond], { ...slow, code: 403 });

    it.each([0, 60])('is Forbidden, if the log has its renewals from %i s', async (from) => {
      const lasting = until(failing(from, 200), 200);
      const repaired = failing(from, 160).leads(b, [170, 230], { ...slow, transitions: 1 }).log;
      expect((await diagnosed(lasting)).incidents).toMatchObject([{ cause: 'Forbidden', ongoing: true }]);
      expect((await diagnosed(repaired)).incidents).toMatchObject([{ cause: 'Forbidden', ongoing: false }]);
    });

    it.each([0, 60])('survives two failures, if the log has its renewals from %i s', async (from) => {
      const { log } = failing(from, 91).leads(a, [105, 200], slow);
      expect((await diagnosed(log)).causes).toEqual([]);
    });
  },
);

it('has no incident for a lock that was released, and deleted later', async () => {
  const released = (): Scene => new Scene('Request').leads(a, [0, 20], { releases: true });
  const deleted = released().does(60, 'delete', 'leases.coordination.k8s.io/app');
  expect((await diagnosed(until(released(), 120))).incidents).toMatchObject([{ ongoing: true }]);
  expect((await diagnosed(until(deleted, 120))).incidents).toEqual([]);
});

it('takes heartbeats as a sign that the API server worked while three leaders were silent', async () => {
  const silent = (): Scene =>
    [a, b, c].reduce(
      (all, pod) => all.leads(pod, [0, 20], { lock: pod }).leads(pod, [60, 80], { lock: pod }),
      new Scene('RequestResponse'),
    );
  const heartbeats = new Scene('Metadata').leads('kubelet', [0.5, 80], { lock: 'node-1' }).log;
  const beside = heartbeats.replaceAll('"team"', '"kube-node-lease"').replaceAll('"auditID":"', '$&node-');
  expect((await diagnosed(silent().log)).causes).toContain('ControlPlaneUnavailable');
  expect((await diagnosed(silent().log + beside)).causes).toEqual(['Unknown', 'Unknown', 'Unknown']);
});

describe.each(['RequestResponse', 'Metadata'])('a lock in another namespace, at the level %s', (level) => {
  const account = 'ops:app';
  const forbidden = { account, code: 403 };
  const log = until(new Scene(level).leads(a, [0, 20], { account }).leads(a, [22, 60], forbidden), 60);

  it.each<[string, string, Partial<DiagnoseOptions>]>([
    ['have held it', log, {}],
    ['have held it, if it is named', log, { lock: 'lease/app' }],
    ['have held it, if the log names no pods', log.replaceAll('pod-name', 'other'), {}],
    ['have only failed on it', until(new Scene(level).leads(a, [2, 60], forbidden), 60), {}],
  ])('belongs to the pods that %s', async (_, events, options) => {
    const { incidents, limits } = await diagnosed(events, { namespace: 'ops', ...options });
    expect(incidents).toMatchObject([{ lock: 'lease/team/app', cause: 'Forbidden' }]);
    expect(limits).not.toMatch(/no request|other locks/);
  });

  it('has its writers listed, and no others', async () => {
    const { writers } = await diagnosed(log, { namespace: 'ops' });
    expect(writers).toMatchObject(level === 'Metadata' ? [{ lock: 'lease/team/app', writes: 11 }] : []);
  });

  it.each([{ namespace: 'op' }, { namespace: 'ops', lock: 'lease/far' }])('is not in %j', async (options) => {
    const { incidents, limits } = await diagnosed(log, options);
    expect(incidents).toEqual([]);
    expect(limits).toMatch(/1 incident of other locks[^]*no request for such a lock/);
  });
});

it('covers the lock that a pod of the namespace has lost according to lockwarden’s log', async () => {
  const atMs = Date.parse(timeAt(0));
  const term = { lock: 'lease/team/app', holder: a, pod: `ops/${a}`, isPodKnown: true, isElection: true };
  const loss = newLoss({
    ...term,
    ending: 'taken',
    atMs,
    next: { holder: b, atMs: atMs + 1_000 },
  });
  const observed = JSON.stringify({ loss, facts: [] });
  const log = [fileOf(JSON.stringify({ time: timeAt(2), msg: 'lock lost its leader', observed }))];
  expect((await diagnosed(null, { log, namespace: 'ops' })).causes).toEqual(['TakenEarly']);
  expect((await diagnosed(null, { log, namespace: 'other' })).causes).toEqual([]);
});

describe('a live lock that gets another holder', () => {
  const atMs = Date.parse(timeAt(0));

  /** The line of the admission request, and that of the replica's own diagnosis, which does not know the writer. */
  function logOf(pod: string, holder: string, newHolder: string): string[] {
    const lock = { lockKind: 'Lease', namespace: 'team', name: 'app', leaseDurationMs: 15_000 };
    const by = { requester: 'system:serviceaccount:team:app', pod };
    const age = { evidence: 'observed', elapsedMinMs: 900, elapsedMaxMs: 1_100 };
    const change = { ...lock, ...by, ...age, transition: 'takeover', holder, newHolder };
    const term = { lock: 'lease/team/app', holder, atMs, isLastRenewal: true, isElection: true };
    const next = { holder: newHolder, atMs: atMs + 1_000 };
    const loss = newLoss({ ...term, ending: 'taken', everyMs: 2_000, next });
    const lines = [
      { time: timeAt(1), ...change, msg: 'lock changed hands' },
      { time: timeAt(2), observed: JSON.stringify({ loss, facts: [] }), msg: 'lock lost its leader' },
    ];
    return [fileOf(lines.map((line) => JSON.stringify(line)).join('\n'))];
  }

  it.each([
    ['the leader names a sibling', 'Released', a, a, b, /^Nothing: /],
    ['a sibling names itself', 'TakenEarly', b, a, b, /^If .* its clock/],
    ['the leader restarts under a new identity', 'TakenEarly', a, `${a}_1`, `${a}_2`, /^If .* its clock/],
    ['a standby names a third pod', 'TakenEarly', c, a, b, /^Nothing, if .*HandedOn.* its clock/],
    ['a pod names a node', 'TakenEarly', a, 'node-a', 'node-b', /^Nothing, if .*HandedOn.* its clock/],
  ])('because %s is %s in lockwarden’s log', async (_, cause, pod, holder, newHolder, advice) => {
    const { incidents } = await diagnosed(null, { log: logOf(pod, holder, newHolder) });
    expect(incidents).toMatchObject([{ cause, advice: expect.stringMatching(advice) as string }]);
  });

  it('from its leader is Released in an audit log', async () => {
    const successor = { identity: `${b}_1`, transitions: 1 };
    const { log } = new Scene('RequestResponse')
      .leads(a, [0, 20])
      .leads(a, [21, 21], successor)
      .leads(b, [23, 40], successor);
    expect((await diagnosed(log)).incidents).toMatchObject([{ cause: 'Released', leaderlessMs: 0 }]);
  });
});

describe('a ConfigMap without its content', () => {
  const written = (): Scene => new Scene('Metadata').works(a, [0, 20]);
  const hidden = 'configmap/team/state without its content';

  it.each([
    ['beside Leases', until(written(), 20)],
    ['in a log without Leases', written().log],
  ])('is not called absent %s', async (_, log) => {
    const { limits } = await diagnosed(log, { lock: 'configmap/state' });
    expect(limits).toContain(hidden);
    expect(limits).not.toContain('no request');
  });

  it.each(['configmap/stale', 'lease/state'])('is not taken for %s', async (lock) => {
    const { limits } = await diagnosed(until(written(), 20), { lock });
    expect(limits).toContain('check the name');
    expect(limits).not.toContain(hidden);
  });

  it('is not mentioned if the log has a lock that is asked about', async () =>
    expect((await diagnosed(until(written(), 20), { namespace: 'team' })).limits).not.toContain(hidden));
});
