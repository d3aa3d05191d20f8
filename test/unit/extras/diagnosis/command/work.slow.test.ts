import { describe, expect, it } from 'vitest';
import {
  runDiagnoseCommand,
  type DiagnoseOptions,
} from '../../../../../src/extras/diagnosis/command/diagnose.ts';
import type { LockLossIncident } from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import type { OverlapReport } from '../../../../../src/extras/diagnosis/command/concurrent-work.ts';
import { timeAt } from '../../diagnosis/objects.ts';
import { temporaryFiles } from '../../../../support/commands/files.ts';
import { resultOf } from '../../../../support/commands/io.ts';
import { a, b, c, d, Scene } from './support/scene.ts';
import { fenceRejectionSuffix } from '../../../../../src/webhook/registration/fence-names.ts';

const { fileOf } = temporaryFiles();

interface Printed {
  readonly incidents: readonly LockLossIncident[];
  readonly abandoned: readonly { readonly lock: string; readonly reason: string }[];
  readonly work: { readonly concurrent: readonly OverlapReport[]; readonly writes: number };
  readonly limits: readonly string[];
}

async function diagnosed({ log }: { readonly log: string }, options: Partial<DiagnoseOptions> = {}) {
  const usual = { log: [], auditLog: [fileOf(log)], allNamespaces: false, lockwardenNamespace: 'own' };
  const print = async (output: 'text' | 'json'): Promise<string> => {
    const { text, exitCode } = await resultOf((io) =>
      runDiagnoseCommand({ ...usual, ...options, output }, io),
    );
    expect(exitCode).toBe(0);
    return text;
  };
  return { ...(JSON.parse(await print('json')) as Printed), text: await print('text') };
}

type Play = (scene: Scene) => Scene;

const other = { object: 'configmaps/other' };
const heartbeat = {
  identity: 'extension',
  verb: 'patch',
  spec: { acquireTime: null, leaseTransitions: null },
};
const fenced = { code: 403, message: `denied request: …; ${fenceRejectionSuffix}` };
/** Shows that the log has Leases. */
const withLease: Play = (scene) => scene.leads(d, [0, 60], { account: 'team:far', lock: 'far' });
const frozen: Play = (scene) => scene.runs(a, [0, 20]).runs(b, [37, 100], { transitions: 1 });
const renamed: Play = (scene) =>
  scene.runs(a, [0, 44], { lock: 'old' }).runs(c, [13.5, 140]).does(44.5, 'delete', `pods/${a}`);

describe.each(['RequestResponse', 'Metadata'])('with Leases at the level %s', (level) => {
  const played = (play: Play) => diagnosed(play(new Scene(level)));

  it.each<[string, OverlapReport['cause'], RegExp, Play]>([
    ['an old leader that goes on', 'FormerLeader', /fence/, (s) => frozen(s).works(a, [38.5, 100])],
    ['work from the end of the lease on', 'FormerLeader', /fence/, (s) => frozen(s).works(a, [35.5, 50])],
    [
      'a late patch that creates its object',
      'FormerLeader',
      /fence/,
      (s) => frozen(s).works(a, [40, 40], { object: 'configmaps/new', code: 201 }),
    ],
    [
      'clients that patch, after a stranger has set a label',
      'FormerLeader',
      /fence/,
      (s) =>
        s
          .runs(a, [0, 20], { verb: 'patch' })
          .leads('labeller-0', [5, 5], {
            verb: 'patch',
            account: 'tools:labeller',
            identity: `${a}_1`,
            spec: { acquireTime: timeAt(0), renewTime: timeAt(4) },
          })
          .runs(b, [37, 100], { verb: 'patch', transitions: 1 })
          .works(a, [40.5, 50]),
    ],
    ['one late write', 'FormerLeader', /fence/, (s) => frozen(s).works(a, [37.3, 37.3])],
    [
      'late writes to an object that the new leader leaves alone',
      'FormerLeader',
      /fence suggest lease\/app -n team/,
      (s) => frozen(s).works(a, [1, 20], other).works(a, [40, 42], other),
    ],
    [
      'a late creation',
      'FormerLeader',
      /fence/,
      (s) => frozen(s).works(a, [40, 40], { object: 'configmaps/new', verb: 'create', code: 201 }),
    ],
    [
      'work after a release',
      'FormerLeader',
      /before it gives up the lock/,
      (s) => s.runs(a, [0, 20], { releases: true }).runs(b, [21, 60]).works(a, [21.5, 30]),
    ],
    [
      'an old leader that keeps a Lease of its own',
      'FormerLeader',
      /fence/,
      (s) =>
        frozen(s)
          .leads(a, [0, 100], { lock: `member-${a}` })
          .works(a, [40.5, 60]),
    ],
    [
      'one identity',
      'SharedIdentity',
      /identity of its own/,
      (s) => s.runs(a, [0, 60], { identity: 'x' }).runs(b, [13.5, 60], { identity: 'x' }),
    ],
    [
      'one identity with slow renewals, since before the log',
      'SharedIdentity',
      /one-pod-per-identity/,
      (s) =>
        s.runs(a, [1, 400], { identity: 'x', every: 26 }).runs(b, [14, 400], { identity: 'x', every: 26 }),
    ],
    ['a renamed lock', 'TwoLocks', /one lock name/, renamed],
  ])('finds two leaders for %s', async (_, cause, cure, play) => {
    const { work, text } = await played(play);
    expect(work.concurrent).toMatchObject([{ cause, isTwoLeaders: true }]);
    expect(work.concurrent[0]?.pods.toSorted()).toEqual(
      [a, cause === 'TwoLocks' ? c : b].map((pod) => `team/${pod}`).sort(),
    );
    expect(work.concurrent[0]?.advice).toMatch(cure);
    expect(text).toMatch(/^Two pods worked at once: 1 case of two leaders\./);
    expect(text).not.toMatch(/No incident|To survive it|longer lease|deadHolder/);
  });

  it.each<[string, OverlapReport['cause'], Play]>([
    ['a standby that works', 'StandbyWorks', (s) => s.runs(a, [0, 60]).works(b, [10.5, 60])],
    [
      'replicas that all write, through a failover',
      'StandbyWorks',
      (s) => frozen(s).works(b, [0.5, 36]).works(a, [40.5, 100]),
    ],
    ['pods without an election', 'NoElection', (s) => withLease(s).works(a, [0, 60]).works(b, [0.5, 60])],
    [
      'a rollout that turns the election off, and one that turns it on again',
      'NoElection',
      (s) =>
        s
          .runs(a, [0, 20], { releases: true })
          .works(c, [19.5, 50])
          .works(d, [21.2, 50])
          .runs(b, [55, 70], { transitions: 1 }),
    ],
    [
      'a DaemonSet',
      'NoElection',
      (s) =>
        withLease(s)
          .works('agent-bbbbb', [0, 9])
          .works('agent-ccccc', [0.3, 9])
          .works('agent-ddddd', [0.6, 9]),
    ],
    [
      'shards that share an object, through a rollout',
      'TwoLocks',
      (s) =>
        s
          .runs(a, [0, 60], { lock: 'one', releases: true })
          .runs(b, [0.5, 30.5], { lock: 'two', releases: true })
          .runs(c, [32.5, 100], { lock: 'two' })
          .runs(d, [62, 100], { lock: 'one' }),
    ],
    [
      'a restarted container that writes what no leader writes',
      'FormerLeader',
      (s) => frozen(s).works(a, [45, 45], { object: 'secrets/certificate' }),
    ],
  ])('gives only the evidence for %s', async (_, cause, play) => {
    const { work, text } = await played(play);
    expect(work.concurrent).toMatchObject([{ cause, isTwoLeaders: false }]);
    expect(work.concurrent[0]?.advice).toMatch(/^Nothing, if /);
    for (const pod of work.concurrent[0]?.pods ?? []) expect(text).toContain(pod);
    expect(text).not.toMatch(/two leaders|two led/i);
  });

  it.each<[string, Play]>([
    ['a failover', frozen],
    ['a rollout', (s) => s.runs(a, [0, 20], { releases: true }).runs(c, [21, 60])],
    [
      'handovers back and forth',
      (s) =>
        [a, b, a, b, a, b, a].reduce(
          (all, pod, turn) => all.runs(pod, [5 * turn, 5 * turn + 4], { releases: true }),
          s,
        ),
    ],
    [
      'a write that was under way at the handover',
      (s) => s.runs(a, [0, 20], { releases: true }).runs(b, [20.4, 60]).works(a, [20.6, 20.6]),
    ],
    ['shards', (s) => s.runs(a, [0, 60], { lock: 'one' }).runs(b, [0.5, 60], { lock: 'two', ...other })],
    [
      'a pod that loses one of its two locks',
      (s) => frozen(s).runs(a, [0.5, 100], { lock: 'two', ...other }),
    ],
    [
      'sidecars that lead in different pods',
      (s) => s.runs(a, [0, 60], { lock: 'one' }).runs(c, [0.5, 60], { lock: 'two', agent: 'attacher/v4' }),
    ],
    [
      'the next pod under the same identity',
      (s) => s.runs(a, [0, 20], { identity: 'x' }).runs(b, [22, 60], { identity: 'x' }),
    ],
    [
      'the next pod of a StatefulSet, which writes at its start',
      (s) => s.runs('db-0', [0, 20]).runs('db-1', [37, 60]).works('db-0', [40.5, 40.5], { uid: 'new' }),
    ],
    [
      'a restarted container that writes what it wrote as a standby',
      (s) => frozen(s).works(b, [5, 5], other).works(a, [45, 45], other),
    ],
    ['Jobs, one after the other', (s) => s.works('job-bbbbb', [0, 9]).works('job-ccccc', [10, 19])],
    ['pods that start together', (s) => s.works(a, [0, 1]).works(b, [0.5, 1.5])],
    ['pods of two ServiceAccounts', (s) => s.works(a, [0, 60]).works(b, [0.5, 60], { account: 'team:b' })],
    ['late writes that lack a permission', (s) => frozen(s).works(a, [40, 60], { code: 403 })],
    ['late dry runs', (s) => frozen(s).works(a, [40, 60], { query: '?dryRun=All' })],
    ['late Events', (s) => frozen(s).works(a, [40, 60], { object: 'events/one' })],
    ['a former leader that labels its pod', (s) => frozen(s).works(a, [40, 40], { object: `pods/${a}` })],
  ])('finds nothing for %s', async (_, play) => {
    const { work, text } = await played(play);
    expect(work.concurrent).toEqual([]);
    expect(text).toMatch(/No pods were seen to write in turn.*Compared: \d+ writes to configmaps\./);
    expect(text).not.toMatch(/two (leaders|pods|led)|at once|SharedIdentity/i);
  });

  it.each([
    ['first', a, b],
    ['second', b, a],
  ])(
    'has one case if a policy rejects the %s pod of one identity, which works on',
    async (_, rejected, keeper) => {
      const from = (pod: string): number => (pod === a ? 0 : 13.5);
      const shared = { identity: 'x' };
      const { work, text } = await played((s) =>
        s
          .runs(keeper, [from(keeper), 100], shared)
          .leads(rejected, [from(rejected), 24], shared)
          .leads(rejected, [26.3, 100], { ...shared, code: 403 })
          .works(rejected, [from(rejected), 35]),
      );
      expect(work.concurrent).toMatchObject([{ cause: 'SharedIdentity', isTwoLeaders: true }]);
      expect(text).toMatch(/^Two pods worked at once: 1 case of two leaders\./);
      expect(text).toMatch(/took \d+ turns.*\n.*went on writing.*The log has \d+ late writes/);
      expect(text).not.toMatch(/FormerLeader|fence|took it at/);
    },
  );

  it('names the period and the objects', async () => {
    const { work, text } = await played((s) => frozen(s).works(a, [40, 50]));
    expect(work.concurrent).toMatchObject([
      { first: timeAt(40.1), last: timeAt(50.1), locks: ['lease/team/app'] },
    ]);
    expect(text).toContain(`team/${a} still wrote configmaps/state in team. The log has 11 late writes.`);
  });

  it('reports each time by itself if they are far apart', async () => {
    const again: Play = (s) => s.runs(a, [1_000, 1_020], { transitions: 2 }).works(b, [1_005.5, 1_008]);
    const { work } = await played((s) => again(frozen(s).works(a, [40, 42])));
    expect(work.concurrent.map(({ pods }) => pods[0])).toEqual([`team/${a}`, `team/${b}`]);
  });

  it('reports each lost term by itself, and blames only the pods that worked on', async () => {
    const { work, incidents } = await played((s) =>
      frozen(s)
        .works(a, [40, 44])
        .runs(c, [117, 140], { transitions: 2 })
        .runs(d, [157, 200], { transitions: 3 })
        .works(c, [160, 161]),
    );
    expect(work.concurrent).toMatchObject([
      { pods: [`team/${a}`, `team/${b}`], first: timeAt(40.1), last: timeAt(44.1) },
      { pods: [`team/${c}`, `team/${d}`], first: timeAt(160.1), last: timeAt(161.1) },
    ]);
    const blamed = incidents.filter(({ evidence }) => evidence.join().includes('see FormerLeader'));
    expect(blamed.map(({ pod }) => pod)).toEqual([`team/${a}`, `team/${c}`]);
  });

  it('does not take pods that worked after a release for standbys', async () => {
    const { work } = await played((s) =>
      s
        .runs(c, [0, 20], { releases: true })
        .works(d, [22, 30])
        .runs(a, [60, 80], { transitions: 1 })
        .runs(b, [97, 120], { transitions: 2 })
        .works(a, [100.5, 110]),
    );
    expect(work.concurrent).toMatchObject([{ cause: 'FormerLeader', isTwoLeaders: true }]);
  });

  it('says that a fence held, although it let updates pass that changed nothing', async () => {
    const { work, text } = await played((s) => frozen(s).works(a, [40, 45]).works(a, [40.5, 42.5], fenced));
    expect(work.concurrent).toMatchObject([{ cause: 'FormerLeader', isTwoLeaders: false, isFenced: true }]);
    expect(text).toMatch(/^A fence rejected the late changes of 1 former leader\./);
    expect(text).toMatch(/The fence rejected 3 late changes\.\n.*6 updates/);
    expect(text).not.toMatch(/fence suggest|on purpose|two led|see FormerLeader/);
  });

  it.each<[string, Parameters<Scene['works']>[2], RegExp]>([
    ['by impersonation', { as: 'tenant' }, /as tenant, which no fence covers/],
    ['to another resource', { object: 'secrets/key' }, /but not these: check that it is in Deny/],
    ['that deletes', { verb: 'delete' }, /but not these/],
  ])('finds two leaders beside a fence, for a write %s', async (_, how, reason) => {
    const late = { ...other, ...how };
    const { work, text } = await played((s) =>
      frozen(s).works(a, [5, 5], late).works(a, [40, 42], fenced).works(a, [41.5, 41.5], late),
    );
    expect(work.concurrent).toMatchObject([
      { isTwoLeaders: true, isFenced: false, objects: [`${late.object} in team`] },
    ]);
    expect(text).toMatch(reason);
    expect(text).toMatch(/The log has 1 late write\.[^]*The fence rejected 3 other late changes/);
    expect(text).not.toContain('fence suggest');
  });

  it.each<[string, Play, (log: string) => string]>([
    ['in another namespace', frozen, (log) => log.replaceAll(':team:', ':far:')],
    ['in kube-system', frozen, (log) => log.replaceAll('team', 'kube-system')],
    ['of pods with a second lock', (s) => frozen(s).leads(b, [0, 100], { lock: 'two' }), String],
  ])('does not advise `fence suggest` for a lock %s', async (_, play, changed) => {
    const { work } = await diagnosed({ log: changed(play(new Scene(level)).works(a, [40, 42]).log) });
    expect(work.concurrent).toMatchObject([{ cause: 'FormerLeader', isTwoLeaders: true }]);
    expect(work.concurrent[0]?.advice).not.toContain('fence suggest');
  });

  it('tells a shared heartbeat from a shared identity only by its content', async () => {
    const { work, text } = await played((s) => s.runs(a, [0, 60], heartbeat).runs(b, [0.5, 60], heartbeat));
    const isShown = level !== 'Metadata';
    expect(work.concurrent).toMatchObject([
      { cause: isShown ? 'NoElection' : 'Unknown', isTwoLeaders: false },
    ]);
    expect(text).toMatch(isShown ? /To change: Nothing, if / : /either a heartbeat .* or an election/);
    expect(text).not.toMatch(/two leaders|two led/i);
  });

  it('does not take a shared heartbeat for two leaders, nor its silence for an answer', async () => {
    const { text } = await played((s) => s.leads(a, [0, 60], heartbeat).leads(b, [0.9, 60], heartbeat));
    expect(text).not.toMatch(/two (leaders|pods|led)|at once|SharedIdentity|No pods were seen/i);
    expect(text).toMatch(/no writes of team\/app.*lacks the rule `\{level: Metadata/);
  });

  it.each<[string, string, Play]>([
    ['was renamed', 'the workload team/app now holds lease/team/app instead', renamed],
    [
      'was released before its renaming',
      'the workload team/app now holds lease/team/app instead',
      (s) => s.runs(a, [0, 20], { lock: 'old', releases: true }).runs(c, [30, 140]),
    ],
    [
      'was uninstalled',
      'the workload team/app is gone',
      (s) =>
        s
          .runs(a, [0, 20], { lock: 'old' })
          .does(20.5, 'delete', 'deployments.apps/app')
          .does(140, 'create', 'deployments.apps/other'),
    ],
  ])('calls a lock that %s abandoned', async (_, reason, play) => {
    const { abandoned, incidents, text } = await played(play);
    expect(abandoned).toMatchObject([{ lock: 'lease/team/old', reason }]);
    expect(incidents).toEqual([]);
    expect(text).toContain(`lease/team/old: ${reason}`);
    expect(text).not.toMatch(/no leader|deadHolder/);
  });

  it.each<[string, Play]>([
    ['one shard', (s) => s.runs(a, [0, 20], { lock: 'old' }).runs(b, [0.5, 140], other)],
    [
      'one shard after a rollout',
      (s) => s.runs(a, [0, 20], { lock: 'old' }).runs(b, [0.5, 30], other).runs(c, [47, 140], other),
    ],
    [
      'a workload that was installed again',
      (s) =>
        s
          .runs(a, [0, 20], { lock: 'old' })
          .does(20.5, 'delete', 'deployments.apps/app')
          .does(140, 'create', 'deployments.apps/app'),
    ],
  ])('still reports the vacant lock of %s', async (_, play) => {
    const { abandoned, incidents } = await played(play);
    expect(abandoned).toEqual([]);
    expect(incidents).toContainEqual(expect.objectContaining({ lock: 'lease/team/old', ongoing: true }));
  });
});

describe('diagnose with an audit log', () => {
  const onlyWrites: unknown = expect.stringContaining('has no read of a lock');

  const scene = (): Scene => new Scene('RequestResponse');
  const twoLeaders = frozen(scene()).works(a, [40, 60]);

  it('gives a remedy only if the old leader has stopped, and no longer lease after what may be a freeze', async () => {
    expect((await diagnosed(frozen(scene()))).incidents[0]?.remedy).toMatchObject({ durations: null });
    expect((await diagnosed(twoLeaders)).incidents).toMatchObject([{ remedy: null }]);
  });

  it('names both pods of a shared identity, also if the log has no work', async () => {
    const shared = scene().leads(a, [0, 60], { identity: 'x' }).leads(b, [1, 60], { identity: 'x' });
    const { incidents, text } = await diagnosed(shared);
    expect(incidents).toMatchObject([{ cause: 'SharedIdentity' }]);
    for (const pod of [a, b]) expect(text).toContain(pod);
  });

  it('prints a shared identity once, with the renewals and the writes', async () => {
    const shared = scene().runs(a, [0, 60], { identity: 'x' }).runs(b, [13.5, 60], { identity: 'x' });
    const { incidents, work, text } = await diagnosed(shared);
    for (const cases of [incidents, work.concurrent])
      expect(cases).toMatchObject([{ cause: 'SharedIdentity' }]);
    expect(text.match(/SharedIdentity/g)).toHaveLength(1);
    expect(text).toMatch(/^Two pods worked at once: 1 case of two leaders\. Times/);
    expect(text).toMatch(/turns in writing .*\n.* both renewed lease\/team\/app as x\./);
  });

  it('advises no fence against a former leader that has the identity of the next one', async () => {
    const passed = scene().runs(a, [0, 20], { identity: 'x' }).runs(b, [37, 100], { identity: 'x' });
    const { work, text } = await diagnosed(passed.works(a, [40, 50]));
    expect(work.concurrent).toMatchObject([{ cause: 'FormerLeader' }]);
    expect(work.concurrent[0]?.advice).toContain('an identity of its own');
    expect(text).not.toContain('fence');
  });

  it('advises no fence if the identities name no pods', async () => {
    const passed = scene().runs(a, [0, 20], { identity: 'x' }).runs(b, [37, 100], { identity: 'y' });
    const { work, text } = await diagnosed(passed.works(a, [40, 50]));
    expect(work.concurrent).toMatchObject([{ cause: 'FormerLeader' }]);
    expect(text).not.toContain('fence');
  });

  it('does not deny an election whose lock may be a ConfigMap of unknown content', async () => {
    const renewal = { object: 'configmaps/lock', verb: 'update', every: 2 };
    const elected = withLease(scene()).works(a, [0, 20], renewal).works(b, [37, 60], renewal);
    expect((await diagnosed(elected)).limits.join()).toContain('whether configmap/team/lock is a lock');
    const { work, text } = await diagnosed(elected.works(a, [0, 50]).works(b, [37.5, 60]));
    expect(work.concurrent).toMatchObject([{ cause: 'Unknown', isTwoLeaders: false }]);
    expect(text).toContain('`kubectl get configmap/lock -n team -o yaml`');
    expect(text).not.toContain('leader-elect');
  });

  it('doubts the namespace only if no pods worked at once there', async () => {
    const elsewhere = scene().leads(c, [0, 9], { account: 'far:app' }).log.replaceAll('"team"', '"far"');
    const log = scene().works(a, [0, 9]).works(b, [0.5, 9]).log + elsewhere;
    const { work, limits } = await diagnosed({ log }, { namespace: 'team' });
    expect(work.concurrent).toMatchObject([{ cause: 'NoElection' }]);
    expect(limits).toEqual([onlyWrites]);
    expect((await diagnosed({ log }, { namespace: 'taem' })).text).toContain('check the name, and -n');
  });

  it('sees no shared identity if each new writer counts a transition', async () => {
    const passed = [a, b, a, b, a, b, a].reduce(
      (all, pod, turn) => all.runs(pod, [3 * turn, 3 * turn + 2], { identity: 'x', transitions: turn }),
      scene(),
    );
    expect(await diagnosed(passed)).toMatchObject({ incidents: [], work: { concurrent: [] } });
  });

  it('says that the log names no pods', async () => {
    const { limits, text } = await diagnosed({ log: twoLeaders.log.replaceAll('pod-name', 'other') });
    expect(limits).toEqual([onlyWrites, expect.stringMatching(/names no pod for team\/app.*token/)]);
    expect(text).not.toContain('No pods were seen');
  });

  it('does not deny an election if the log has no Leases', async () => {
    const { text } = await diagnosed(scene().works(a, [0, 9]).works(b, [0.5, 9]));
    expect(text).toContain('it hides whether these pods elect');
    expect(text).toMatch(/^Unknown: [^]*To find out: Add the rule .*leases/m);
    expect(text).not.toMatch(/NoElection|leader-elect/);
  });

  it('says in its first line that the log does not show who worked', async () => {
    const { log } = scene().runs(a, [0, 60]);
    const { text } = await diagnosed({ log: log.replaceAll('pod-name', 'other') });
    expect(text).toMatch(/^No incident, but the audit log does not show which pods worked\./);
  });

  it('sees a shared identity, and no outage, in turns without objects', async () => {
    const shared = new Scene('Metadata').leads(a, [0, 120]).leads(b, [13.5, 120], { every: 2.3 });
    const { incidents, text } = await diagnosed(shared);
    expect(incidents).toMatchObject([{ cause: 'SharedIdentity' }]);
    expect(text).toMatch(/two seem to have led at once\n.*not a heartbeat/);
  });

  it('names the deletion of a pod whose identity the next pod has too', async () => {
    const { incidents, text } = await diagnosed(
      scene()
        .leads(a, [0, 20], { identity: 'x' })
        .does(20.5, 'delete', `pods/${a}`)
        .leads(b, [37, 60], { identity: 'x' }),
    );
    expect(incidents).toMatchObject([{ cause: 'PodDeleted', pod: `team/${a}` }]);
    expect(text).toContain(`The pod team/${b} took the lock under the same identity`);
  });

  it('does not take a hole in the log for a certain outage', async () => {
    const cut = [a, b, c].reduce(
      (all, pod) => all.leads(pod, [0, 20], { lock: pod }).leads(pod, [120, 140], { lock: pod }),
      scene(),
    );
    const { text } = await diagnosed(cut);
    expect(text).toContain('or a piece of the audit log is missing');
    expect(text).not.toContain('To survive it');
  });

  it('ends a case with the last write of the pod that stopped', async () => {
    const cut = scene().runs(a, [0, 20.5], { lock: 'old' }).runs(c, [9.5, 19.5]).runs(c, [120, 130]);
    expect((await diagnosed(cut)).work.concurrent).toMatchObject([{ last: timeAt(20.1) }]);
  });

  it('takes no pod for a standby before it could renew', async () => {
    const tail = scene()
      .runs(a, [1, 60], { identity: 'x' })
      .works(b, [1.5, 60])
      .leads(b, [6, 60], { identity: 'x' });
    expect((await diagnosed(tail)).work.concurrent).toMatchObject([{ cause: 'SharedIdentity' }]);
  });

  it('prints two leaders before the incidents', async () =>
    expect((await diagnosed(twoLeaders)).text).toMatch(/^.*\n\nFormerLeader: /));

  it.each<[Partial<DiagnoseOptions>, number]>([
    [{ namespace: 'team' }, 1],
    [{ lock: 'lease/app' }, 1],
    [{ namespace: 'other' }, 0],
    [{ lock: 'lease/other' }, 0],
  ])('keeps to %j', async (options, count) =>
    expect((await diagnosed(twoLeaders, options)).work.concurrent).toHaveLength(count),
  );

  it('leaves out the replicas of lockwarden', async () => {
    const own = { account: 'own:lockwarden' };
    const { work } = await diagnosed(scene().works(a, [0, 9], own).works(b, [0.5, 9], own));
    expect(work.concurrent).toEqual([]);
  });

  it('shows names without control characters', async () => {
    const object = 'configmaps/\u001b[2J';
    const { text } = await diagnosed(
      withLease(scene()).works(a, [0, 9], { object }).works(b, [0.5, 9], { object }),
    );
    expect(text).toContain('NoElection');
    expect(text).not.toContain('\u001b');
  });
});
