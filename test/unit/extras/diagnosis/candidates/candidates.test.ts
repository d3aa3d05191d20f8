/** Who wants a lock, and what follows from that. Times are seconds after three o'clock, and the evidence ends at 1,000. */
import { describe, expect, it } from 'vitest';
import { holdsFact } from '../../../../../src/extras/diagnosis/evidence/workloads.ts';
import {
  findCandidatesByLock,
  isLockWanted,
} from '../../../../../src/extras/diagnosis/candidates/candidates.ts';
import {
  newLoss,
  type LockAcquisition,
  type DiagnosisEvidence,
} from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { diagnoseLockLosses } from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import { describeRivals } from '../../../../../src/extras/diagnosis/candidates/rivals.ts';
import { startMs } from '../../../../support/extras/diagnosis/diagnosis.ts';
import type { DiagnosisFact, LockLoss } from '../../../../../src/symptoms/loss.ts';
import {
  listedPodOf,
  type ListedPod,
  guessWorkloadKey,
} from '../../../../../src/kube-client/pod-workloads.ts';

const at = (second: number): number => startMs + second * 1_000;
const orders = 'lease/team/orders';
const blue = 'team/blue-7d4b9c8f6d-bbbbb';
const blue2 = 'team/blue-7d4b9c8f6d-ccccc';
const newBlue = 'team/blue-5c9f7b6d48-ddddd';
const green = 'team/green-7d4b9c8f6d-fffff';

type Item = LockLoss | DiagnosisFact | LockAcquisition;

function evidenceOf(items: readonly Item[], lock = orders): DiagnosisEvidence {
  const all = items.map((each) => ('lock' in each && each.lock === orders ? { ...each, lock } : each));
  return {
    losses: all.filter((each) => 'ending' in each),
    facts: all.filter((each) => 'kind' in each),
    acquisitions: all.filter((each): each is LockAcquisition => !('ending' in each) && !('kind' in each)),
  };
}

const listed = (pod: string, more?: Partial<ListedPod>): ListedPod => ({
  pod,
  workload: guessWorkloadKey(pod) ?? `Pod/${pod}`,
  state: 'runs',
  node: 'node-1',
  ...more,
});
/** The term in the stored lock. */
const leads = (pod: string | null, holder = `${pod?.split('/')[1] ?? ''}_1`): LockAcquisition => ({
  lock: orders,
  pod,
  holder,
  process: pod,
  atMs: at(200),
  untilMs: at(999),
  isElection: true,
  isLogged: false,
});
const lost = (pod: string, more?: Partial<LockLoss>): LockLoss =>
  newLoss({
    lock: orders,
    pod,
    isPodKnown: true,
    ending: 'expired',
    atMs: at(180),
    isLastRenewal: true,
    leaseMs: 15_000,
    isElection: true,
    next: { holder: null, atMs: at(200) },
    ...more,
  });
const released = (pod: string): LockLoss => lost(pod, { ending: 'released', releasedMs: at(181) });
const waits = (pod: string, second = 300): DiagnosisFact => ({
  kind: 'stands',
  lock: orders,
  pod,
  atMs: at(second),
  waitsFor: null,
});
const fails = (pod: string, second: number): DiagnosisFact => ({
  kind: 'failed',
  lock: orders,
  pod,
  process: pod,
  atMs: at(second),
  isHolder: false,
  isRead: true,
  isAfterRead: false,
  isAudited: false,
  error: 'forbidden',
  message: 'cannot get resource "leases"',
});
const runs = (pod: string, second = 0): DiagnosisFact => ({
  kind: 'running',
  pod,
  fromMs: at(second),
  toMs: at(1_000),
});
const deleted = (pod: string): DiagnosisFact => ({
  kind: 'deleted',
  pod,
  reason: '',
  fromMs: at(180),
  toMs: at(210),
});
const gone: DiagnosisFact = {
  kind: 'gone',
  workload: 'Deployment/team/blue',
  atMs: at(180),
  isScaledDown: false,
};
const holdsOther = (pod: string, second: number) =>
  holdsFact(pod, { lock: 'lease/team/other', atMs: at(second), earlierPods: null });

function candidatesOf(items: readonly Item[], pods: readonly (string | ListedPod)[] = [], lock = orders) {
  const list = pods.map((each) => (typeof each === 'string' ? listed(each) : each));
  return findCandidatesByLock(evidenceOf(items, lock), list).get(lock) ?? [];
}

describe('the candidates of a lock', () => {
  it('come from terms, failures, waiting pods and all revisions of their workloads', () => {
    const red = 'other/red-7d4b9c8f6d-ggggg';
    const idle = 'team/idle-7d4b9c8f6d-hhhhh';
    const found = candidatesOf(
      [lost(blue), waits(green, 100), leads(green), fails(red, 500), waits(blue2)],
      [green, blue2, newBlue, idle],
    );
    expect(found.map(({ pod, did, state }) => [pod, did, state])).toEqual([
      [blue, 'held', 'gone'],
      [blue2, 'waited', 'runs'],
      [red, 'failed', 'unknown'],
      [green, 'held', 'runs'],
      [newBlue, 'none', 'runs'],
    ]);
  });

  it('want it only with a recent attempt of a pod that is not gone', () => {
    const wanted = (item: Item, pods: readonly string[]) => isLockWanted(candidatesOf([item], pods), at(400));
    expect([wanted(waits(blue, 500), [blue]), wanted(fails(blue, 500), [])]).toEqual([true, true]);
    expect([
      wanted(waits(blue, 300), [blue]),
      wanted(fails(blue, 500), [green]),
      wanted(leads(blue), [blue]),
    ]).toEqual([false, false, false]);
  });

  it.each([
    ['app-7d4b9c8f6d-bbbbb', 'ReplicaSet', 'app-7d4b9c8f6d', 'Deployment/team/app'],
    ['app-0', 'StatefulSet', 'app', 'StatefulSet/team/app'],
    ['app-bbbbb', 'DaemonSet', 'app', 'Generated/team/app'],
    ['app-bbbbb', 'Job', 'app', 'Job/team/app'],
    ['app-1', 'Node', 'node-1', 'Pod/team/app-1'],
  ])('put the pod %s of a %s into its workload', (name, kind, owner, workload) => {
    const ownerReferences = [{ apiVersion: 'v1', uid: '1', kind, name: owner, controller: true }];
    const metadata = { namespace: 'team', name, ownerReferences };
    expect(listedPodOf({ metadata })).toMatchObject({ workload, state: 'runs' });
    expect(listedPodOf({ metadata, status: { phase: 'Succeeded' } }).state).toBe('gone');
  });
});

describe('two workloads', () => {
  type Case = [string, readonly Item[], readonly (string | ListedPod)[], string?];
  const messageOf = (...[, items, pods, lock = orders]: Case) =>
    describeRivals(lock, candidatesOf(items, pods, lock));
  const agent = 'team/agent-bbbbb';
  const other = 'team/other-ccccc';
  const laptop = leads(null, 'laptop_1');

  it.each<[RegExp, ...Case]>([
    [
      /s want .*team\/green holds .*team\/blue waits .* blue-7d4b9c8f6d-bbbbb$/,
      'one waits',
      [leads(green), waits(blue)],
      [green, blue],
    ],
    [/s want .*blue has failed/, 'one fails', [leads(green), fails(blue, 300)], [green, blue]],
    [
      /s want /,
      'one waits, and holds another lock',
      [leads(green), waits(blue), ...holdsOther(blue, 301)],
      [green, blue],
    ],
    [
      /seem .*blue held it before, and still has pods/,
      'the lock has moved',
      [released(blue), leads(green)],
      [green, newBlue],
    ],
    [
      /seem .*if it has been removed/,
      'only an audit log shows that',
      [released(blue), deleted(blue), leads(green)],
      [],
    ],
    [/DaemonSet team\/agent holds/, 'they are DaemonSets', [leads(agent), waits(other)], [agent, other]],
    [
      /seem .*laptop_1, which is no known pod, holds/,
      'all pods wait for an outsider',
      [laptop, waits(blue), runs(blue)],
      [blue],
    ],
  ])('are reported as %s if %s', (message, ...known) => expect(messageOf(...known)).toMatch(message));

  it.each<Case>([
    ['standbys and new revisions', [lost(blue), leads(blue2), waits(newBlue)], [blue2, newBlue]],
    ['a workload without pods', [released(blue), leads(green)], [green]],
    ['a workload whose last pod ends', [leads(blue), waits(green)], [green, listed(blue, { state: 'gone' })]],
    [
      'a former holder in a namespace that was not read',
      [lost('old/blue-7d4b9c8f6d-bbbbb'), leads(green)],
      [green],
    ],
    ['a deletion in an audit log', [lost(blue), gone, leads(green)], []],
    ['a renamed lock', [lost(blue), leads(green), ...holdsOther(newBlue, 170)], [green, newBlue]],
    [
      'a StatefulSet that got a lock of its own much later',
      [lost('team/db-0'), leads(green), ...holdsOther('team/db-0', 900)],
      [green, 'team/db-0'],
    ],
    [
      'a mutex that is not renewed',
      [lost(blue, { isElection: false }), { ...leads(green), isElection: false }],
      [green, blue],
    ],
    ['a mutex whose last user runs on', [released(blue), runs(blue), leads(green)], [green, blue]],
    ['releases without a known end of a pod', [released(blue), leads(green)], []],
    ['the lock of a node', [leads(agent), waits(other)], [agent, other], 'lease/team/drain-node-1'],
    ['the revisions of Istio', [leads(green), waits(blue)], [green, blue], 'lease/team/istio-leader'],
    [
      'Jobs',
      [leads(agent), waits(other)],
      [agent, other].map((pod) => listed(pod, { workload: `Job/${pod}` })),
    ],
    ['pods that may be of Jobs', [lost(other), leads(agent)], []],
    [
      'static pods',
      [lost('kube-system/scheduler-ip-10-0-1-5'), leads('kube-system/scheduler-ip-10-0-2-7')],
      [],
    ],
    [
      'pods of one owner with other names',
      [leads('team/a-0'), waits('team/b-0')],
      ['team/a-0', 'team/b-0'].map((pod) => listed(pod, { workload: 'StatefulSet/team/db' })),
    ],
    ['a holder that may be the pod that does not wait', [laptop, waits(blue), runs(blue)], [blue, blue2]],
    ['a holder that may be the pod just replaced', [laptop, waits(blue, 990), runs(blue, 989)], [blue]],
  ])('are not reported for %s', (...known) => expect(messageOf(...known)).toBeNull());

  it('are named with the leader first', () => {
    expect(messageOf('', [leads(green), waits(blue, 1_000)], [green, blue])).toMatch(/green.*holds it.*blue/);
  });
});

describe('a candidate that fails', () => {
  const blocked = (pod: string, second: number): readonly Item[] => [
    newLoss({
      lock: orders,
      ending: 'blocked',
      pod,
      process: pod,
      atMs: at(second),
      isElection: true,
      failing: { fromMs: at(second), toMs: at(second + 9) },
    }),
    fails(pod, second),
    fails(pod, second + 9),
  ];
  const uninstalled = [lost(blue, { next: null, vacantMs: at(210), everyMs: 2_000 }), deleted(blue)];

  it('makes an outage of the lock of an uninstalled workload at once, and no early release is advised', () => {
    expect(diagnoseLockLosses(evidenceOf([...uninstalled, gone]))).toMatchObject({
      incidents: [],
      abandoned: [{}],
    });
    expect(JSON.stringify(diagnoseLockLosses(evidenceOf(uninstalled)))).toContain('deadHolder');
    const diagnosis = diagnoseLockLosses(evidenceOf([...uninstalled, gone, ...blocked(green, 200)]));
    expect(diagnosis.incidents).toMatchObject([
      { cause: 'PodDeleted', ongoing: true },
      { cause: 'Forbidden', pod: green },
    ]);
    expect(JSON.stringify(diagnosis)).not.toMatch(/no outage|deadHolder/);
  });

  it.each([
    ['a deleted pod', [deleted(blue)], [{ cause: 'PodDeleted', leaderlessMs: 80_000 }], null],
    ['an unknown end', [], [], 80_000],
  ])('has one incident after %s, and the outage is counted once', (_, facts, first, leaderlessMs) => {
    const vacant = lost(blue, { next: null, vacantMs: at(260), everyMs: 2_000 });
    expect(
      diagnoseLockLosses(evidenceOf([vacant, ...facts, ...blocked(green, 250)])).incidents,
    ).toMatchObject([...first, { cause: 'Forbidden', pod: green, ongoing: true, leaderlessMs }]);
  });

  it('is the cause as soon as the lease has expired, and no remedy is advised before', () => {
    const after = (second: number) =>
      diagnoseLockLosses(
        evidenceOf([lost(blue, { next: null, vacantMs: at(second + 10) }), ...blocked(green, second)]),
      ).incidents;
    expect(after(198)).toMatchObject([{ cause: 'Forbidden', ongoing: true, remedy: null }]);
    expect(after(185).map(({ remedy }) => remedy)).toEqual([null, null]);
  });

  it('is told that the permission may have been granted, once the lock is taken', () => {
    const taken = lost(blue, { next: { holder: null, atMs: at(262) } });
    const { incidents } = diagnoseLockLosses(evidenceOf([taken, fails(green, 240), fails(green, 259)]));
    expect(incidents.map(({ advice }) => advice)).toEqual([expect.stringContaining('may have been done')]);
  });

  it.each([
    ['another workload', green, true],
    ['the same workload', newBlue, false],
  ])('is not needed to see an uninstall where %s follows', (_, pod, isUninstall) => {
    const next = {
      holder: `${pod.slice('team/'.length)}_0cf549c4-3152-4913-93f8-30cff8748e8a`,
      atMs: at(200),
    };
    const [incident] = diagnoseLockLosses(evidenceOf([lost(blue, { next }), deleted(blue)])).incidents;
    expect([incident?.advice.includes('uninstalled'), incident?.advice.includes('deadHolder')]).toEqual([
      isUninstall,
      !isUninstall,
    ]);
  });

  it('leaves the lock abandoned if it is a pod that is being removed', () => {
    expect(
      diagnoseLockLosses(evidenceOf([...uninstalled, gone, ...blocked(blue2, 200)])).abandoned,
    ).toHaveLength(1);
  });

  it.each([
    ['has an incident beside a leader of another workload', green, ['Forbidden']],
    ['has none beside a leader of its own', blue2, []],
  ])('%s', (_, leader, causes) => {
    const { incidents } = diagnoseLockLosses(evidenceOf([leads(leader), ...blocked(blue, 990)]));
    expect(incidents.map(({ cause }) => cause)).toEqual(causes);
  });
});
