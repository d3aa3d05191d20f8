/** `replay` takes a short way for routine renewals. Nothing may depend on which way a write took. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { PastWriteChecker } from '../../../../src/extras/preflight/past-writes/past-write-checker.ts';
import { writesOf, type RecordedWrite } from '../../../support/recordings.ts';
import { eventOf, eventsOf, microTime, type AuditEvent } from '../../../support/inspect/audit-events.ts';
import { lease, orders, t0, type Written } from '../../../support/inspect/leases.ts';
import { clusterPolicy, newHistory, replayed } from '../../../support/inspect/reports.ts';
import { cases } from '../../../support/effort.ts';

/** The report, and the memory that the next write would be checked with. */
function outcomeOf(events: readonly AuditEvent[], history: PastWriteChecker) {
  return {
    report: replayed(events, history),
    memories: [...history.locks.all()].map(({ memory }) => memory),
  };
}

/** Returns how many writes took the short way. Only the full way counts the writes of each lock. */
function compareWays(events: readonly AuditEvent[], policy = ''): number {
  const short = newHistory(policy, { onlyViolations: true });
  const full = newHistory(policy);
  expect(outcomeOf(events, short)).toEqual(outcomeOf(events, full));
  const writesIn = ({ locks }: PastWriteChecker): number =>
    [...locks.all()].reduce((sum, { writes }) => sum + writes, 0);
  return writesIn(full) - writesIn(short);
}

const [recorded] = writesOf('go-lease') as [RecordedWrite];
const pods = ['web-0', 'web-1', null] as const;
const holders = [
  'web-0',
  'web-1_6b1f0c3e-4a52-4c0e-9d57-0f6a3a1c2b7d',
  '0f6a3a1c-4a52-4c0e-9d57-6b1f0c3e2b7d',
  'web',
  null,
];

/** `lasting` changes this write and the later ones. */
interface Deviation {
  readonly lasting?: Pick<Written, 'holder' | 'durationS' | 'transitions'> & {
    readonly pod?: string | null;
    readonly clockMs?: number;
  };
  readonly gapMs?: number;
  readonly stampMs?: number;
  readonly oddity?: 'dry run' | 'not logged' | 'no objects' | 'no stamps' | 'deleted';
}

const deviations: readonly Deviation[] = [
  ...pods.map((pod) => ({ lasting: { pod } })),
  ...holders.map((holder) => ({ lasting: { holder } })),
  ...holders.map((holder) => ({ lasting: { holder, pod: 'web-1' }, gapMs: 17_000 })),
  ...[1, 15, 600, null].map((durationS) => ({ lasting: { durationS } })),
  ...[0, 4_000, -4_000, 70_000].map((clockMs) => ({ lasting: { clockMs } })),
  { lasting: { transitions: 1 } },
  ...[0, 4_500, 14_500, 17_000].map((gapMs) => ({ gapMs })),
  ...[-3_000, 70_000].map((stampMs) => ({ stampMs })),
  ...(['dry run', 'not logged', 'no objects', 'no stamps', 'deleted'] as const).map((oddity) => ({ oddity })),
];

/** A lock that is created, and then written every two seconds. */
function logOf(steps: readonly Deviation[]): readonly AuditEvent[] {
  let state: NonNullable<Deviation['lasting']> = { holder: 'web-0', pod: 'web-0' };
  let atMs = 0;
  let oldObject = null as object | null;
  return steps.flatMap(({ lasting, gapMs = 2_000, stampMs = 0, oddity }, index) => {
    state = { ...state, ...lasting };
    atMs += gapMs;
    const { pod = null, clockMs = 0, ...written } = state;
    const stampedAgoMs = oddity === 'no stamps' ? null : -atMs - stampMs;
    const object = lease(orders, {
      ...written,
      renewedAgoMs: -atMs - clockMs,
      stampedAgoMs,
      version: index + 1,
    });
    const extra =
      pod === null
        ? {}
        : {
            'authentication.kubernetes.io/pod-name': [pod],
            'authentication.kubernetes.io/pod-uid': [`uid-${pod}`],
          };
    const userInfo = { username: 'system:serviceaccount:team:web', groups: [], extra };
    const operation = oddity === 'deleted' ? 'DELETE' : oldObject === null ? 'CREATE' : 'UPDATE';
    const request = {
      ...recorded.request,
      namespace: 'team',
      name: 'orders',
      uid: `${index}`,
      operation,
      object,
      oldObject,
      userInfo,
    } as const;
    const event = {
      ...eventOf({ ...recorded, stored: true, request }),
      requestReceivedTimestamp: microTime(t0 + atMs),
      stageTimestamp: microTime(t0 + atMs + 4),
    };
    if (oddity === 'dry run') return [{ ...event, requestURI: '/?dryRun=All' }];
    oldObject = oddity === 'deleted' ? null : object;
    return oddity === 'not logged' ? [] : [oddity === 'no objects' ? { ...event, level: 'Metadata' } : event];
  });
}

describe('the short and the full way give the same result', () => {
  it('for a leader that only renews, and all but its first two writes take the short one', () =>
    expect(compareWays(logOf(Array.from({ length: 20 }, () => ({}))))).toBe(18));

  it.each(['go-lease', 'go26-configmapsleases'])('for the recording %s', (name) =>
    expect(compareWays(eventsOf(name))).toBeGreaterThan(0),
  );

  it.each(['web-0', 'web'])('for each deviation from the routine of %s', (holder) => {
    for (const deviation of deviations)
      compareWays(logOf([{ lasting: { holder } }, {}, {}, deviation, {}, {}]));
  });

  it.each([
    ['the defaults', ''],
    ['a policy that inspects renewals', clusterPolicy('profile: Strict, inspectRenewals: true')],
  ])('for any writes under %s', async (_, policy) => {
    const steps = fc.array(
      fc.oneof({ arbitrary: fc.constant({}), weight: 3 }, fc.constantFrom(...deviations)),
      {
        minLength: 10,
        maxLength: 30,
      },
    );
    await fc.assert(
      fc.property(steps, (each) => void compareWays(logOf([{}, {}, ...each]), policy)),
      { numRuns: cases(25) },
    );
  });
});
