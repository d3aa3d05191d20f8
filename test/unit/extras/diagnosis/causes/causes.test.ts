/** The causes that need Events, lockwarden's records or an audit log. */
import { describe, expect, it } from 'vitest';
import { AuditEvidenceCollector } from '../../../../../src/extras/diagnosis/audit/audited-locks.ts';
import { addEventEvidence } from '../../../../../src/extras/diagnosis/findings/event-facts.ts';
import {
  newLoss,
  emptyEvidence,
  type DiagnosisEvidence,
  type DiagnosisFactOfKind,
} from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { diagnoseLockLosses } from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import {
  addChangeEvidence,
  addViolationEvidence,
} from '../../../../../src/extras/diagnosis/evidence/checked-writes.ts';
import { nextHistory, emptyHistory } from '../../../../../src/history/history.ts';
import { lockRecordOf } from '../../../../../src/core/time/stamps.ts';
import { readLock } from '../../../../../src/core/locks/registry.ts';
import { leaseObject } from '../objects.ts';
import { startMs, time } from '../../../../support/extras/diagnosis/diagnosis.ts';

const ms = (second: number): number => startMs + second * 1_000;
const causesOf = (evidence: DiagnosisEvidence): readonly string[] =>
  diagnoseLockLosses(evidence).incidents.map(({ cause }) => cause);
const orders = { kind: 'Lease', namespace: 'team', name: 'orders' } as const;

describe('Events', () => {
  const event = (second: number, kind: string, name: string, reason: string, message: string) => ({
    metadata: { namespace: 'team' },
    involvedObject: { kind, namespace: 'team', name, uid: 'uid' },
    lastTimestamp: time(second),
    reason,
    message,
  });
  const stopping = event(100, 'Pod', 'a', 'Killing', 'Stopping container main');
  const known = {
    lock: 'lease/team/orders',
    holder: 'a',
    pod: 'team/a',
    isElection: true,
    isLastRenewal: true,
  };

  it.each([
    ['PodDeleted', stopping, true],
    ['Unknown', stopping, false],
    [
      'ProbeFailed',
      event(100, 'Pod', 'a', 'Killing', 'Container main failed liveness probe, will be restarted'),
      false,
    ],
  ])('give %s for a stopped container', (cause, killing, isGone) => {
    const evidence = emptyEvidence();
    evidence.losses.push(
      newLoss({
        ...known,
        ending: 'expired',
        atMs: ms(99),
        next: { holder: 'b', atMs: ms(116) },
      }),
    );
    addEventEvidence(evidence, killing, () => isGone);
    expect(causesOf(evidence)).toEqual([cause]);
  });

  it.each([
    ['Released', 2_000, 105],
    ['Released', 10_000, 102],
    ['PodDeleted', 10_000, 105],
  ])(
    'give %s if the leader renewed every %d ms, and the next one comes at second %d',
    (cause, everyMs, second) => {
      const evidence = emptyEvidence();
      const unseen = { ending: 'replaced', isLastRenewal: false, atMs: ms(90), heldMs: ms(90) } as const;
      evidence.losses.push(
        newLoss({
          ...known,
          ...unseen,
          leaseMs: 15_000,
          everyMs,
          next: { holder: 'b', atMs: ms(second) },
        }),
      );
      addEventEvidence(evidence, stopping, () => true);
      expect(causesOf(evidence)).toEqual([cause]);
    },
  );

  it.each([
    ['Released', 102],
    ['PodDeleted', 118],
  ])('give %s for a rollout that only they show', (cause, second) => {
    const evidence = emptyEvidence();
    const led = (at: number, holder: string) =>
      event(at, 'Lease', 'orders', 'LeaderElection', `${holder} became leader`);
    for (const each of [led(0, 'a_1'), stopping, led(second, 'b_1')])
      addEventEvidence(evidence, each, () => true);
    expect(causesOf(evidence)).toEqual([cause]);
  });
});

it.each([
  ['ControlPlaneUnavailable', 130],
  ['Unknown', 100],
  ['Unknown', 103],
])('gives %s for an outage from second 101 on, if the successor came at %i', (cause, second) => {
  const evidence = emptyEvidence();
  const known = { lock: 'lease/team/orders', holder: 'a', isElection: true, leaseMs: 15_000 };
  evidence.losses.push(
    newLoss({
      ...known,
      ending: 'replaced',
      atMs: ms(99),
      next: { holder: 'b', atMs: ms(second) },
    }),
  );
  evidence.facts.push({ kind: 'outage', isAudited: false, fromMs: ms(101), toMs: ms(128) });
  expect(causesOf(evidence)).toEqual([cause]);
});

it('does not count the last timeout of a robbed leader against its successor', () => {
  const evidence = emptyEvidence();
  const term = { lock: 'lease/team/orders', isElection: true, isLastRenewal: true, leaseMs: 15_000 };
  const robbed = { pod: 'team/a', process: 'log of a' };
  evidence.losses.push(
    newLoss({
      ...term,
      ...robbed,
      holder: 'a',
      ending: 'taken',
      atMs: ms(99),
      gaveUpMs: ms(111),
      next: { holder: 'me', atMs: ms(100) },
    }),
    newLoss({
      ...term,
      holder: 'me',
      ending: 'expired',
      atMs: ms(100),
      next: { holder: 'b', atMs: ms(120) },
    }),
  );
  const request = { isHolder: true, isRead: true, isAfterRead: false, isAudited: false };
  const timeout = { error: 'noAnswer', message: 'context deadline exceeded' } as const;
  evidence.facts.push({ kind: 'failed', lock: term.lock, atMs: ms(111), ...robbed, ...request, ...timeout });
  const { incidents, otherFailures } = diagnoseLockLosses(evidence);
  expect(incidents.map(({ cause }) => cause)).toEqual(['TakenEarly', 'Unknown']);
  expect(incidents[1]?.evidence.join()).not.toContain('deadline exceeded');
  expect(otherFailures).toEqual([]);
});

describe('the end of the leader’s process', () => {
  const known = { lock: 'lease/team/orders', holder: 'a', pod: 'team/a', isElection: true };
  const endedAt = (second: number, exitCode: number): DiagnosisFactOfKind<'ended'> => ({
    kind: 'ended',
    pod: 'team/a',
    container: 'main',
    isOnly: true,
    atMs: ms(second),
    exitCode,
    reason: 'Error',
    restarts: 0,
    memoryLimit: null,
  });

  it.each([
    ['Crashed', 7, 137, null],
    ['Unknown', 12, 137, null],
    ['Unknown', 7, 1, null],
    ['Unknown', 7, 137, 2_000],
  ])(
    'gives %s %i s after a renewal, with the exit code %i and a rhythm of %s ms',
    (cause, seconds, code, everyMs) => {
      const evidence = emptyEvidence();
      const term = { atMs: ms(100), isLastRenewal: true, leaseMs: 15_000, everyMs };
      evidence.losses.push(
        newLoss({ ...known, ...term, ending: 'expired', next: { holder: 'b', atMs: ms(115) } }),
      );
      evidence.facts.push(endedAt(100 + seconds, code));
      expect(causesOf(evidence)).toEqual([cause]);
    },
  );

  it.each([109, 108])(
    'gives PodDeleted if a leader of unknown rhythm was killed with its pod, at %i by its node',
    (second) => {
      const evidence = emptyEvidence();
      const term = { atMs: ms(100), isLastRenewal: true, leaseMs: 15_000 };
      evidence.losses.push(
        newLoss({ ...known, ...term, ending: 'expired', next: { holder: 'b', atMs: ms(115) } }),
      );
      evidence.facts.push(endedAt(second, 137), {
        kind: 'deleted',
        pod: 'team/a',
        fromMs: ms(109),
        toMs: ms(109),
        reason: '',
      });
      expect(causesOf(evidence)).toEqual(['PodDeleted']);
    },
  );

  it.each([
    ['Unknown', 110],
    ['Crashed', 112],
  ])('gives %s for a kill at 107 by its node, and a deletion at %i by the API server', (cause, second) => {
    const evidence = emptyEvidence();
    const term = { atMs: ms(100), isLastRenewal: true, leaseMs: 15_000 };
    evidence.losses.push(
      newLoss({ ...known, ...term, ending: 'expired', next: { holder: 'b', atMs: ms(115) } }),
    );
    const period = { fromMs: ms(second), toMs: ms(second) };
    evidence.facts.push(endedAt(107, 137), { kind: 'deleted', pod: 'team/a', ...period, reason: '' });
    expect(causesOf(evidence)).toEqual([cause]);
  });

  it.each([
    ['Released', 116],
    ['Unknown', 110],
  ])(
    'gives %s for an unseen end of a term whose pod was deleted at 115, if its process ended at %i',
    (cause, second) => {
      const evidence = emptyEvidence();
      const times = { leaseMs: 15_000, atMs: ms(70), heldMs: ms(70) };
      evidence.losses.push(
        newLoss({
          ...known,
          ...times,
          ending: 'replaced',
          next: { holder: 'b', atMs: ms(119) },
        }),
      );
      evidence.facts.push(endedAt(second, 1), {
        kind: 'deleted',
        pod: 'team/a',
        reason: '',
        fromMs: ms(115),
        toMs: ms(145),
      });
      expect(causesOf(evidence)).toEqual([cause]);
    },
  );

  it.each([
    ['Crashed', 137],
    ['ControlPlaneUnavailable', 1],
  ])(
    'gives %s for a leader that ends with %i during an outage, before its next renewal',
    (cause, exitCode) => {
      const evidence = emptyEvidence();
      const times = { leaseMs: 6_000, everyMs: 1_000, atMs: ms(103), heldMs: ms(103), isLastRenewal: true };
      evidence.losses.push(
        newLoss({ ...known, ...times, ending: 'expired', next: { holder: 'b', atMs: ms(110) } }),
      );
      evidence.facts.push(
        { kind: 'outage', isAudited: false, fromMs: ms(101), toMs: ms(107) },
        endedAt(104, exitCode),
      );
      expect(causesOf(evidence)).toEqual([cause]);
    },
  );
});

describe('lockwarden’s records', () => {
  const a = 'orders-7d4b9c8f6d-bbbbb';
  const b = 'orders-7d4b9c8f6d-ccccc';
  const lock = { lockKind: 'Lease', namespace: 'team', name: 'orders' };
  const usual = {
    ...lock,
    requester: 'app',
    releaseReason: null,
    evidence: 'observed',
    elapsedMinMs: 900,
    elapsedMaxMs: 1_100,
    leaseDurationMs: 15_000,
  };
  const withSuccessor = (evidence: DiagnosisEvidence, newHolder: string): DiagnosisEvidence => {
    addChangeEvidence(
      evidence,
      { ...usual, transition: 'acquire', holder: null, newHolder, pod: newHolder },
      ms(101),
    );
    return evidence;
  };

  it.each([
    ['Released', 'its holder', a, { pod: a }],
    ['TakenEarly', 'a sibling of its holder', a, { pod: b }],
    ['TakenEarly', 'the next holder', 'anonymous', { pod: b }],
    ['Released', 'a holder on the network of its node', 'node-1_0b7f', { pod: a }],
    ['Unknown', 'lockwarden', a, { pod: 'lockwarden-0', requester: 'system:serviceaccount:x:lockwarden' }],
    ['TakenEarly', '`release --force`', a, { pod: null, releaseReason: 'it hangs' }],
  ])('give %s if the lock is emptied by %s', (cause, _, holder, by) => {
    const evidence = emptyEvidence();
    addChangeEvidence(evidence, { ...usual, transition: 'release', holder, newHolder: null, ...by }, ms(100));
    evidence.losses.push(...evidence.losses.map((loss) => ({ ...loss, isElection: true })));
    expect(causesOf(withSuccessor(evidence, b))).toEqual([cause]);
  });

  it('give LockDeleted if a live lock is deleted and another creates it, and nothing for a cleanup', () => {
    const evidence = emptyEvidence();
    const seen = { firstSeen: time(100), lastSeen: time(100), dryRun: false };
    addViolationEvidence(evidence, {
      ...lock,
      ...seen,
      holder: a,
      wouldBeHolder: null,
      requester: 'jane',
      enforcement: 'Audit',
      reason: 'LiveLockDeleted',
    });
    expect(causesOf(evidence)).toEqual([]);
    expect(causesOf(withSuccessor(evidence, b))).toEqual(['LockDeleted']);
  });

  it('give LockDeleted if the holder of an election creates its deleted lock again', () => {
    const evidence = emptyEvidence();
    const deletion = { holder: a, wouldBeHolder: null, enforcement: 'Audit', reason: 'LiveLockDeleted' };
    const seen = { firstSeen: time(100), lastSeen: time(100), dryRun: false };
    addViolationEvidence(evidence, { ...lock, ...seen, ...deletion, requester: 'jane' });
    evidence.losses.push(...evidence.losses.map((loss) => ({ ...loss, isElection: true })));
    expect(causesOf(withSuccessor(evidence, a))).toEqual(['LockDeleted']);
  });

  it.each([
    [false, 'its holder', a],
    [true, 'another', b],
  ])(
    'say %s to LockDeleted if %s recreates a lock that was just taken and deleted',
    (isTheft, _, creator) => {
      const evidence = emptyEvidence();
      const take = (transition: string, newHolder: string, second: number) =>
        addChangeEvidence(
          evidence,
          { ...usual, transition, holder: null, newHolder, pod: newHolder },
          ms(second),
        );
      take('acquire', a, 98);
      const deletion = { holder: a, wouldBeHolder: null, enforcement: 'Audit', reason: 'LiveLockDeleted' };
      addViolationEvidence(evidence, {
        ...lock,
        ...deletion,
        requester: 'jane',
        firstSeen: time(100),
        lastSeen: time(100),
        dryRun: false,
      });
      take('create-held', creator, 101);
      take('acquire', 'later', 112);
      expect(causesOf(evidence).includes('LockDeleted')).toBe(isTheft);
    },
  );
});

describe('an audit log', () => {
  /** A holder of null stands for a write without its object, and an empty one for a deletion. */
  type Write = readonly [second: number, pod: string, holder: string | null];
  const renewals = (from: number, to: number, pod: string, holder: string | null, step = 2): Write[] =>
    Array.from({ length: (to - from) / step + 1 }, (_, index) => [from + step * index, pod, holder]);

  function audited(writes: readonly Write[], deletedAt?: number): AuditEvidenceCollector {
    const locks = new AuditEvidenceCollector('own');
    let history = emptyHistory;
    for (const [second, pod, holder] of writes) {
      const record = lockRecordOf(
        readLock('Lease', leaseObject(orders, { holder: holder ?? '', renewed: second })),
      );
      const did = holder === null ? 'wrote' : holder === '' ? 'deleted' : 'stored';
      const client = {
        pod: { namespace: 'team', name: pod, id: pod },
        user: 'app',
        address: '',
        agent: 'app',
      };
      const seen = { atMs: ms(second), isNext: true, client, pod: holder === null ? `team/${pod}` : null };
      const write = { did, record: did === 'stored' ? record : null, ...seen } as const;
      history = nextHistory(history, write);
      locks.stored({
        arrivedMs: ms(second),
        doneMs: ms(second),
        spentMs: { queue: 0, webhooks: 0, etcd: 0 },
      });
      locks.wrote({ lock: orders, key: 'lease/team/orders', history }, write);
    }
    if (deletedAt !== undefined) locks.podDeleted('team/a', '', ms(deletedAt));
    return locks;
  }

  const blind = renewals(0, 20, 'a', null);
  it.each<[readonly string[], string, readonly Write[], number?]>([
    [
      ['LockDeleted'],
      'a deletion and a new holder',
      [...renewals(0, 20, 'a', 'a'), [21, 'c', ''], ...renewals(22, 30, 'b', 'b')],
    ],
    [
      [],
      'a deletion that the holder repairs',
      [...renewals(0, 20, 'a', 'a'), [21, 'c', ''], ...renewals(22, 30, 'a', 'a')],
    ],
    [
      ['SharedIdentity'],
      'two pods with one identity',
      renewals(0, 40, '', 'x').map(([s], index) => [s, index % 2 ? 'a' : 'b', 'x']),
    ],
    [[], 'a new pod with the old identity', [...renewals(0, 20, 'a', 'x'), ...renewals(22, 40, 'b', 'x')]],
    [['Unknown'], 'a new writer, without objects', [...blind, ...renewals(38, 50, 'b', null)]],
    [['PodDeleted'], 'a new writer long after a deletion', [...blind, ...renewals(38, 50, 'b', null)], 19],
    [['Released'], 'a new writer right after a deletion', [...blind, ...renewals(22, 50, 'b', null)], 19],
    [[], 'one write of another client', [...blind, [21, 'c', null], ...renewals(22, 50, 'a', null)]],
    [[], 'a leader that renews rarely', renewals(0, 520, 'a', null, 26)],
  ])('gives %j for %s', (causes, _, writes, deletedAt) => {
    expect(causesOf(audited(writes, deletedAt).evidence(ms(writes.at(-1)?.[0] ?? 0)))).toEqual(causes);
  });

  it('says who wrote when, if it has no objects', () => {
    expect(audited([...blind, ...renewals(38, 50, 'b', null)]).writers).toMatchObject([
      { writer: 'team/a', fromMs: ms(0), toMs: ms(20), writes: 11 },
      { writer: 'team/b', fromMs: ms(38), toMs: ms(50), writes: 7 },
    ]);
  });
});
