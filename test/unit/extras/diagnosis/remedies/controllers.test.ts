/** The causes and the advice for what real controllers do: freezes, renamed locks, and handovers on request. */
import { describe, expect, it } from 'vitest';
import { newLoss, emptyEvidence } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { addLossEvidence } from '../../../../../src/extras/diagnosis/incidents/incident-record.ts';
import { diagnoseLockLosses } from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import { diagnosed, klog, startMs, time } from '../../../../support/extras/diagnosis/diagnosis.ts';
import { ended, expired, incidentOf, outage, textOf, type Case } from './support.ts';
import type { DiagnosisFact, LockLoss } from '../../../../../src/symptoms/loss.ts';

const at = (second: number): number => startMs + 1_000 * second;
const served = (isAudited: boolean): DiagnosisFact => ({
  kind: 'served',
  isAudited,
  fromMs: at(-60),
  toMs: at(60),
});
const running: DiagnosisFact = { kind: 'running', pod: 'team/a', fromMs: at(-600), toMs: at(40) };
const taken = { ...expired, everyMs: 2_000, next: { holder: 'b', atMs: at(17) } };
const failed = (
  second: number,
  known: Partial<Extract<DiagnosisFact, { kind: 'failed' }>> = {},
): DiagnosisFact => ({
  kind: 'failed',
  atMs: at(second),
  lock: 'lease/team/orders',
  pod: null,
  process: null,
  isHolder: false,
  isRead: true,
  isAfterRead: false,
  isAudited: true,
  error: 'forbidden',
  message: 'leases is forbidden',
  ...known,
});

describe('a longer renew deadline', () => {
  const frozen: Case = { loss: taken, facts: [served(false), running] };

  it.each<[string, string, Case]>([
    ['a freeze', 'HolderStalled', frozen],
    ['a freeze, if the lock was read too', 'HolderStalled', { ...frozen, lease: {} }],
    ['a silence that nothing explains', 'Unknown', { loss: taken }],
    ['silence in an audit log', 'Unknown', { loss: taken, facts: [served(true)] }],
    ['a leader that outlived its term', 'Unknown', { loss: { next: { holder: 'b', atMs: at(-20) } } }],
  ])('is not advised after %s', (_, cause, known) => {
    expect(incidentOf(known)).toMatchObject({
      cause,
      advice: expect.stringContaining('longer split brain') as string,
      remedy: { durations: null, steps: [] },
    });
  });

  it('is advised for a leader that was cut off, and gave up in time', () => {
    const facts = [served(true), failed(5, { error: 'noAnswer', isHolder: true, isAudited: false })];
    expect(incidentOf({ loss: { ...taken, gaveUpMs: at(12), isLogged: true }, facts })).toMatchObject({
      cause: 'HolderStalled',
      remedy: { durations: { renewDeadlineMs: 90_000 } },
    });
  });

  it('gives way to the CPU limit after a freeze', () => {
    const container = { resources: { limits: { cpu: '100m' } } };
    expect(textOf({ ...frozen, container })).toMatch(/^The CPU limit of 100m[^\n]*$/);
  });

  it.each<[string, Case, RegExp]>([
    ['an outage', { loss: expired, facts: [outage(20)] }, /work on for up to 30 s\.$/],
    ['a loss without errors', {}, /not after a freeze.*work on for up to 90 s\.$/],
    ['a loss of a program without flags', { name: 'karpenter-leader-election' }, /work on for up to 90 s/],
  ])('is advised with its price after %s', (_, known, price) => {
    expect(incidentOf(known).remedy?.summary).toMatch(price);
  });
});

it('promises an early release only within its limit', () => {
  expect(textOf({ container: {}, lease: {} })).toMatch(/about 5 s.*three early releases.*135 s again/);
});

describe('a handover on request', () => {
  const asked = { ...taken, wasAskedToLeave: true };
  const released = { ending: 'released', releasedMs: at(11) } as const;
  const limited = failed(11, { error: 'limiter', isHolder: true, isAudited: false });

  it.each<[string, Partial<LockLoss>, readonly DiagnosisFact[]]>([
    ['releases at its deadline', released, []],
    ['logs that it failed to renew', { ...released, gaveUpMs: at(11), isLogged: true }, [limited]],
    ['lets its lease expire', {}, [served(true), running]],
  ])('is orderly if the holder %s', (_, loss, facts) => {
    const { cause, remedy, evidence, group } = incidentOf({ loss: { ...asked, ...loss }, facts });
    expect([cause, remedy]).toEqual(['Released', null]);
    expect([evidence[0], group].join()).toMatch(/asked the holder to step down.*on request/);
    expect(incidentOf({ loss: { ...taken, ...loss }, facts }).cause).not.toBe('Released');
  });

  it('hides neither a crash nor a theft', () => {
    expect(incidentOf({ loss: asked, facts: [ended(137)] }).cause).toBe('Crashed');
    expect(incidentOf({ loss: { ...asked, ending: 'taken' } }).cause).toBe('TakenEarly');
  });
});

describe('an abandoned lock', () => {
  const workload = 'Deployment/team/app';
  const vacancy = (second: number, seen: number): LockLoss =>
    newLoss({
      ...expired,
      lock: 'lease/team/orders',
      pod: 'team/app-7d9f8b6c5d-bbbbb',
      isElection: true,
      atMs: at(second),
      vacantMs: at(seen),
    });
  const holderPod = 'team/app-5c9f7b6d48-ddddd';
  const holds: DiagnosisFact = {
    kind: 'holds',
    workload,
    holderPod,
    lock: 'lease/team/new',
    atMs: at(1),
    earlierPods: [],
  };

  it.each<[string, readonly LockLoss[], readonly DiagnosisFact[], readonly number[]]>([
    ['nothing later is known', [], [], []],
    ['the workload came back, and lost it again', [vacancy(300, 400)], [], [300]],
    ['it is still vacant, and the other lock is not held', [vacancy(0, 400)], [], [0]],
    ['it is still vacant, and the other lock is held', [vacancy(0, 400)], [holds], []],
  ])('in a stored incident is checked anew if %s', (_, losses, facts, outages) => {
    const evidence = { ...emptyEvidence(), losses: [...losses], facts: [...facts] };
    addLossEvidence(evidence, { loss: vacancy(0, 40), facts: [holds] });
    const { incidents, abandoned } = diagnoseLockLosses(evidence);
    expect(incidents.map((each) => [each.time, each.ongoing])).toEqual(
      outages.map((each) => [time(each), true]),
    );
    expect(abandoned).toHaveLength(outages.includes(0) ? 0 : 1);
  });

  it.each([
    ['while its last pod ended', 20, true],
    ['long ago', 200, true],
    ['just now', 990, false],
  ])('of a deleted workload, for which a request failed %s, is checked by that', (_, second, isAbandoned) => {
    const gone: DiagnosisFact = { kind: 'gone', workload, atMs: at(0), isScaledDown: false };
    const evidence = {
      ...emptyEvidence(),
      losses: [vacancy(0, 1_000)],
      facts: [gone, failed(second)],
    };
    const { incidents, abandoned } = diagnoseLockLosses(evidence);
    expect([...incidents, ...abandoned].map((each) => !each.ongoing)).toEqual([isAbandoned]);
  });
});

it('blames no rate limiter if a frozen leader and its successor give up at once', () => {
  const logOf = (second: number): readonly string[] => [
    klog(second, 'successfully acquired lease team/orders'),
    klog(60, 'error retrieving resource lock team/orders: rate: Wait(n=1) would exceed context deadline'),
    klog(60, 'failed to renew lease team/orders: context deadline exceeded'),
  ];
  expect(diagnosed([logOf(0), logOf(35)]).incidents).toMatchObject([
    {
      cause: 'Unknown',
      time: time(35),
      leaderlessMs: null,
      advice: expect.stringContaining('two may have led at once') as string,
      remedy: { durations: null },
    },
    { cause: 'Unknown', time: time(60) },
  ]);
});

it('quotes the real error of a line that ends with an empty one', () => {
  const error = String.raw`leases \"orders\" is forbidden: User \"app\" cannot update it`;
  const line = (second: number): string =>
    `time="${time(second)}" level=error msg="Failed to update lock: ${error}" error="<nil>"`;
  const { incidents } = diagnosed([
    [line(1), line(5), klog(9, 'failed to renew lease team/orders: timed out')],
  ]);
  expect(incidents[0]?.evidence.join('\n')).toMatch(/with: leases "orders" is forbidden: .* update it$/m);
});
