/** A decision: in the log, as an Event and in the read API. */
import { setImmediate as turn } from 'node:timers/promises';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import type { Decision } from '../../../../src/core/decision.ts';
import type { LockState, LockWrite } from '../../../../src/core/lock.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { parseLogLine } from '../../../../src/inspect/logs/entry.ts';
import { DecisionReporter } from '../../../../src/webhook/log/decision-reporter.ts';
import { rejectionRecordSchema, type RejectionRecord } from '../../../../src/webhook/log/record-schema.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import { ManualTime } from '../../../support/kube-client/manual-time.ts';
import { record as earlierRecord } from '../../../support/webhook/log-records.ts';

const record = (more: Partial<RejectionRecord> = {}) => earlierRecord({ wouldBeDurationMs: 15_000, ...more });

function state(holder: string | null, uid = 'lock-uid'): LockState {
  const record = { holder, leaseDurationMs: 15_000, renewTime: null, acquireTime: null, transitions: 1 };
  const reading = { kind: 'record', record } as const;
  return {
    uid,
    reading,
    version: null,
    createdAt: null,
    terminating: false,
    stamps: { entries: [], count: 0 },
  };
}

const takeover: LockWrite = {
  operation: 'UPDATE',
  lock: { kind: 'Lease', namespace: 'team', name: 'orders' },
  before: state('a-0'),
  after: state('b-0'),
  requester: { username: record().requester, groups: [], pod: { name: 'b-0', uid: 'pod-b' } },
  dryRun: false,
};
const ageMs = { min: 2_000.4, max: 2_099.6 };
const expiry = {
  verdict: 'live',
  holder: 'a-0',
  leaseDurationMs: 15_000,
  ageMs,
  source: 'observed',
} as const;
const message = record().detail;
const violation = { clause: 'U15', reason: 'PrematureTakeover', enforcement: 'Deny', message } as const;
const rejection: Decision = {
  outcome: 'Deny',
  policy: 'built-in defaults',
  transition: 'takeover',
  violations: [violation],
  expiry,
  effect: null,
  question: null,
};
const allowed = { outcome: 'Allow', violations: [] } as const;

let reporter: DecisionReporter;
let store: PolicyStore;
let time: ManualTime;
let now: number;
let storedLock: LockState | null;
let lines: object[];
let records: RejectionRecord[];
let events: string[];
let changes: number;
/** The policies of counted rejections, and the labels of dropped records. */
let counted: unknown[];

beforeEach(() => {
  now = 0;
  storedLock = null;
  lines = [];
  records = [];
  events = [];
  counted = [];
  changes = 0;
  store = new PolicyStore('own', 'Audit');
  time = new ManualTime();
  const logAt = (level: string) => (fields: object, msg: string) => lines.push({ level, ...fields, msg });
  reporter = new DecisionReporter({
    store,
    instance: 'replica-0',
    clock: { monotonicMs: () => monotonicMs(now) },
    sleep: time.sleep,
    nowMs: () => Date.parse(record().firstSeen) + now,
    log: { info: logAt('info'), warn: logAt('warn') },
    events: {
      record: ({ action, regarding: { uid = '-' } }, times) => events.push(`${action} ${uid} x${times}`),
    },
    recent: { add: ({ record }) => records.push(rejectionRecordSchema.parse(record)) },
    memories: { shown: () => storedLock && { state: storedLock }, exists: () => storedLock !== null },
    listeners: [{ violated: () => undefined, changed: () => (changes += 1) }],
    policies: { countRejection: (policy) => counted.push(policy) },
    dropped: { inc: (labels) => counted.push(labels) },
  });
});

function report(write: Partial<LockWrite> = {}, decision: Partial<Decision> = {}, uid = 'review-1'): void {
  reporter.report({ ...takeover, ...write }, { ...rejection, ...decision }, uid);
}

function advance(ms: number): void {
  now += ms;
  reporter.tick();
}

describe('a violation', () => {
  it.each([
    [{ rules: [{ reason: 'PrematureTakeover', enforcement: 'Audit' }] }, ['PrematureTakeover']],
    [{ enforcement: 'Warn' }, ['PrematureTakeover']],
    [{ enforcement: 'Deny' }, undefined],
    [{ tolerance: '2s' }, undefined],
  ])('under audit-only and %j names the rules that the policy relaxes', (spec, relaxedFor) => {
    store.put({ ref: { kind: 'LockPolicy', namespace: 'team', name: 'p' }, generation: 1, spec });
    report();
    expect(records.map((each) => each.relaxedFor)).toEqual([relaxedFor]);
  });

  it.each([
    [{ users: ['jane'] }, undefined],
    [{ groups: ['sre', 'on-call'] }, ['on-call']],
  ])('that %j lets pass names the rule, and only the groups that are exempt', (exempt, groups) => {
    store.put({ ref: { kind: 'LockPolicy', namespace: 'team', name: 'p' }, generation: 1, spec: { exempt } });
    const requester = { username: 'jane', groups: ['staff', 'on-call'], pod: null };
    report({ requester }, { violations: [{ ...violation, isCapped: true, isExempted: true }] });
    expect(records.map((each) => [each.exemptFrom, each.exemptGroups])).toEqual([
      [['PrematureTakeover'], groups],
    ]);
  });

  it('names who had freed the lock, and is no repeat of one after another user', () => {
    for (const freedBy of ['jane', 'jane', 'alex']) report({}, { violations: [{ ...violation, freedBy }] });
    expect(records.map((each) => each.freedBy)).toEqual(['jane', 'alex']);
  });

  it('goes to the log, an Event, the read API and the count of its policy', () => {
    report({}, { violations: [violation, { ...violation, clause: 'W3', reason: 'TransitionsOdd' }] });
    expect(records).toEqual([record({ alsoViolated: ['TransitionsOdd'] })]);
    expect(lines).toEqual([{ level: 'warn', ...records[0], msg: 'lock write rejected' }]);
    expect([events, counted]).toEqual([['Reject lock-uid x1'], ['built-in defaults']]);
  });

  it.each([
    ['Warn', 'lock write warned about'],
    ['Audit', 'lock write audited'],
  ] as const)('under %s is logged as info, together with the change of holder', (enforcement, msg) => {
    report({}, { outcome: 'Allow', violations: [{ ...violation, enforcement }] });
    expect(lines).toMatchObject([{ level: 'info', msg, enforcement }, { msg: 'lock changed hands' }]);
    expect([events, counted]).toEqual([[`${enforcement} lock-uid x1`], []]);
  });

  it('in a dry run leaves no Event, and does not count for its policy', () => {
    report({ dryRun: true });
    expect([records, events, counted]).toEqual([[record({ dryRun: true })], [], []]);
  });

  it('has null for unknown and unbounded values', () => {
    report({}, { expiry: { ...expiry, ageMs: { min: 0, max: Infinity } } });
    report({}, { expiry: { verdict: 'untimed' }, policy: 'other' });
    report({ requester: { ...takeover.requester, pod: null }, after: null });
    expect(records).toMatchObject([
      { elapsedMinMs: 0, elapsedMaxMs: null, remainingMinMs: 0, remainingMaxMs: 15_000 },
      { holder: 'a-0', evidence: 'none', elapsedMinMs: null, leaseDurationMs: null, remainingMaxMs: null },
      { wouldBeHolder: null, pod: null, podUid: null },
    ]);
  });

  it('has only printable text of limited length', () => {
    const text = `\u001b[2J${'x'.repeat(5_000)}`;
    const requester = { username: text, groups: [], pod: { name: text, uid: text } };
    const write = { after: state(text), lock: { ...takeover.lock, name: text }, requester };
    report(write, { violations: [{ ...violation, message: text }] }, text);
    for (const key of ['name', 'wouldBeHolder', 'requester', 'pod', 'podUid', 'reviewUid'] as const)
      expect(records[0]?.[key]).toBe(`${'\\u{1b}[2J'.padEnd(255, 'x')}…`);
    expect(records[0]?.detail).toHaveLength(1024);
  });

  it('that repeats is reported at once, after ten seconds and at shutdown, and is always counted', () => {
    reporter.start();
    for (let each = 0; each < 120; each += 1) {
      report({}, {}, `review-${each}`);
      advance(100);
    }
    expect(records).toHaveLength(2);
    reporter.stop();
    reporter.stop();
    expect(records).toMatchObject([1, 99, 20].map((count) => ({ count, reviewUid: 'review-0' })));
    expect(lines).toMatchObject(records);
    expect(events).toEqual([1, 99, 20].map((count) => `Reject lock-uid x${count}`));
    expect(counted).toHaveLength(120);
  });
});

describe('rejected creations', () => {
  /** The API server gives each attempt a new uid. */
  function create(attempts: number, holder = 'b-0'): void {
    for (let each = 0; each < attempts; each += 1)
      report({ operation: 'CREATE', before: null, after: state(holder, `uid-${each}`) });
  }

  it('name the deleted holder, are grouped, and do not hide a later theft by the same writer', () => {
    create(50);
    report();
    advance(10_000);
    const creation = record({ operation: 'CREATE', lockUid: '' });
    expect(records).toEqual([creation, record(), { ...creation, count: 49 }]);
  });

  it('get another Event once the lock exists again, for kubectl describe', () => {
    create(3);
    advance(10_000);
    storedLock = state('a-0', 'new');
    advance(1_000);
    advance(1_000);
    create(1, 'c-0');
    expect(events).toEqual(['Reject - x1', 'Reject - x2', 'Reject new x3', 'Reject new x1']);
  });
});

describe('a change of holder', () => {
  it('is logged with both holders and the evidence', () => {
    report({}, allowed);
    const sharedKey =
      /^(lock|name|elapsed|lease|operation|transition|holder|requester|pod$|evidence|review|instance)/;
    const shared = Object.fromEntries(Object.entries(record()).filter(([key]) => sharedKey.test(key)));
    const line = {
      level: 'info',
      ...shared,
      newHolder: 'b-0',
      leaseTransitions: 1,
      msg: 'lock changed hands',
    };
    expect([lines, records, events, counted]).toEqual([[line], [], [], []]);
  });

  it.each<[string, Partial<LockWrite>, object[]]>([
    ['a release', { after: state(null) }, [{ holder: 'a-0', newHolder: null }]],
    ['a deletion', { operation: 'DELETE', after: null }, [{ holder: 'a-0', newHolder: null }]],
    ['an acquisition', { before: state(null) }, [{ holder: null, newHolder: 'b-0' }]],
    ['a creation', { operation: 'CREATE', before: null }, [{ holder: null, newHolder: 'b-0' }]],
    ['a manual release', { after: state(null), releaseReason: 'x\u001b' }, [{ releaseReason: 'x\\u{1b}' }]],
    ['a renewal', { after: state('a-0') }, []],
    ['a dry run', { dryRun: true }, []],
  ])('is logged only if it is stored: %s', (_, write, expected) => {
    report(write, allowed);
    expect(lines).toMatchObject(expected);
  });

  it('is neither logged nor counted for the creation of a lock that exists', () => {
    storedLock = state('a-0');
    report({ operation: 'CREATE', before: null }, allowed);
    report({}, allowed);
    expect([lines, changes]).toMatchObject([[{ operation: 'UPDATE' }], 1]);
  });

  it('of a flapping lock is logged 20 times and then every ten seconds, and hides no other lock', () => {
    for (let each = 0; each < 11_000; each += 1) {
      report({}, allowed);
      report({ lock: { ...takeover.lock, name: `lock-${each}` } }, allowed);
      advance(5);
    }
    expect(lines).toHaveLength(11_000 + 25);
    expect(counted).toEqual(Array(11_000 - 25).fill({ record: 'change' }));
  });
});

it('the reporter ticks every second from its start until it is stopped', async () => {
  const tick = vi.spyOn(reporter, 'tick');
  const ticksInOneSecond = async (): Promise<number> => {
    await turn();
    tick.mockClear();
    time.advance(1_000);
    await turn();
    return tick.mock.calls.length;
  };
  reporter.start();
  expect([await ticksInOneSecond(), await ticksInOneSecond()]).toEqual([1, 1]);
  reporter.stop();
  expect(await ticksInOneSecond()).toBe(0);
});

it('late rejections are one line, whose time a reader of the log does not call seen', () => {
  for (const dryRun of [false, false, true]) reporter.reportLate({ ...takeover, dryRun });
  reporter.tick();
  reporter.tick();
  expect(lines).toMatchObject([{ level: 'warn', msg: 'rejections came too late', count: 2 }]);
  const fromMs = Date.parse((lines[0] as { since: string }).since);
  const line = JSON.stringify({ ...lines[0], time: new Date(fromMs + 2_000) });
  expect(parseLogLine(line)).toEqual([{ kind: 'late', fromMs, toMs: fromMs + 2_000 }]);
});
