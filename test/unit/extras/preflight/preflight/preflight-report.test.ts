/** Preflight reports about the writes of real clients, with and without thefts. */
import { describe, expect, it } from 'vitest';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import type { PreflightLock } from '../../../../../src/extras/preflight/preflight/lock-report.ts';
import type { PreflightReport } from '../../../../../src/extras/preflight/preflight/preflight-report.ts';
import { recommendedPolicies } from '../../../../../src/extras/preflight/preflight/policies.ts';
import { lint } from '../../../../../src/inspect/policy-files/lint.ts';
import { recordings, writesOf, type RecordedWrite } from '../../../../support/recordings.ts';
import {
  eve,
  eventOf,
  eventsOf,
  microTime,
  replaced,
  untilRenewal,
  withTheft,
  withUpdate,
} from '../../../../support/inspect/audit-events.ts';
import { lease, orders } from '../../../../support/inspect/leases.ts';
import {
  auditReport,
  clusterPolicy,
  newHistory,
  storeOf,
  watchReport,
} from '../../../../support/inspect/reports.ts';

function bothReports(writes: readonly RecordedWrite[], yaml = ''): [PreflightReport, PreflightReport] {
  return [auditReport(writes.map(eventOf), newHistory(yaml)), watchReport(writes, newHistory(yaml))];
}

function onlyLock({ locks }: PreflightReport): PreflightLock {
  expect(locks).toHaveLength(1);
  return locks[0]!;
}

function denials({ locks }: PreflightReport): readonly string[] {
  const offences = locks.flatMap((lock) => lock.offences).filter((each) => each.enforcement === 'Deny');
  return offences.map(({ rule, reason }) => `${rule} ${reason}`);
}

/** Suggested policies must pass the linter, and allow all writes. */
function expectToFit(text: string, writes: readonly RecordedWrite[]): void {
  const { findings, policies } = lint([{ name: 'suggested.yaml', text }], 'lockwarden-system');
  expect(policies).toBeGreaterThan(0);
  expect(findings).toEqual([]);
  const report = auditReport(writes.map(eventOf), newHistory(text));
  expect(report).toMatchObject({ conclusion: { denied: 0 }, suggestedPolicies: '' });
}

/** Which client the recordings are of. */
function clientOf(name: string): readonly string[] {
  if (name.startsWith('cr')) return ['controller-runtime'];
  if (name.startsWith('go')) return ['client-go'];
  if (name.startsWith('fabric8')) return ['fabric8 (Java)'];
  return [name.startsWith('java') ? 'official Java client' : 'official Python client'];
}

describe('the recordings of real clients', () => {
  it.each(recordings())('%s: nothing would be denied, according to an audit log', (name) => {
    const report = auditReport(eventsOf(name));
    expect(denials(report)).toEqual([]);
    expect(report.conclusion).toMatchObject({ startWith: 'defaults', denied: 0 });
    for (const lock of report.locks) {
      expect(lock).toMatchObject({ guarded: true, unseen: 0, unjudged: 0, leaseDurationMs: 6_000 });
      expect(lock.writes).toBeGreaterThan(20);
      expect(lock.holderChanges).toBeGreaterThanOrEqual(2);
      expect(lock.renewedEveryMs).toBeGreaterThan(900);
      expect(lock.renewedEveryMs).toBeLessThan(1_300);
      // Plain renewals never reach lockwarden; whole seconds may repeat, and such a write is no renewal.
      expect(lock.calls.renewals).toBeGreaterThan(5);
      expect(lock.calls.asked).toBeLessThanOrEqual(1);
      expect(clientOf(name)).toContain(lock.client?.name);
      expect(lock.remarks.filter((remark) => !remark.includes('would be sent'))).toEqual([]);
    }
  });

  it('do not seem to send their renewals to lockwarden if the log has only the requests', () => {
    const events = eventsOf('go-lease').map((event) => ({
      ...event,
      level: 'Request',
      responseObject: undefined,
    }));
    const lock = onlyLock(auditReport(events));
    expect(lock.writes).toBeGreaterThan(20);
    expect(lock).toMatchObject({ calls: { renewals: 0, asked: 0 }, remarks: [] });
  });

  it.each(recordings())('%s: nothing would be denied, according to a watch', (name) => {
    const report = watchReport(writesOf(name));
    expect(report.locks.length).toBeGreaterThan(0);
    expect(denials(report)).toEqual([]);
    for (const { holderChanges, writes } of report.locks) {
      expect(holderChanges).toBeGreaterThanOrEqual(2);
      expect(writes).toBeGreaterThan(20);
    }
  });

  it.each(recordings())('%s: an audit log with gaps causes no denial', (name) => {
    for (const every of [2, 3, 5, 7]) {
      const events = eventsOf(name).filter((_, index) => index % every !== 0);
      expect(denials(auditReport(events)), `without each ${every}th line`).toEqual([]);
    }
  });

  it.each(recordings())(
    '%s: a theft between two renewals would be denied, and only a known writer gets an exception',
    (name) => {
      const writes = withTheft(name);
      for (const report of bothReports(writes)) {
        expect(denials(report)).toEqual(['U15 PrematureTakeover']);
        expect(report.conclusion).toMatchObject({ startWith: 'audit-only', denied: 1, deniedLocks: 1 });
        expect(report.conclusion.sentence).toContain('would have denied 1 takeover on 1 lock');
        if (report.source.kind === 'watch')
          expect(report).toMatchObject({
            suggestedPolicies: '',
            withoutPolicy: [expect.stringContaining('No policy for an unknown writer')],
          });
        else expectToFit(report.suggestedPolicies, writes);
        const theft = report.locks[0]?.offences[0];
        expect(theft?.by).toHaveLength(1);
        expect(theft?.by[0]).toMatch(report.source.kind === 'watch' ? /^field manager / : /^eve$/);
        expect(theft?.message).toContain('[lockwarden U15 PrematureTakeover, ');
      }
    },
  );
});

describe('the policies from a watch of Camel', () => {
  const writes = replaced(
    withTheft('go-lease'),
    '"metadata":{',
    '"metadata":{"labels":{"provider":"camel"},',
  );

  it('do not replace those of an earlier run, which name other locks', () => {
    const earlier = watchReport(writes).suggestedPolicies.replace(/- lock$/m, '- other');
    expect(watchReport(writes, newHistory(earlier)).suggestedPolicies).toContain(
      'name: preflight-el-go-lease-453f-2\n',
    );
  });

  it('come with a test that expects the relaxed rule', () =>
    expect(recommendedPolicies(watchReport(writes))?.suite).toContain('audit: PrematureTakeover'));
});

describe('a holder’s clock', () => {
  /** The recording as if every candidate's clock had been off. */
  function shifted(name: string, offsetMs: number): readonly RecordedWrite[] {
    return JSON.parse(JSON.stringify(writesOf(name)), (key, value: string) =>
      key === 'renewTime' || key === 'acquireTime' ? microTime(Date.parse(value) + offsetMs) : value,
    ) as RecordedWrite[];
  }

  it.each([-1_800, -30, -4, 3, 45, 7_200])('that is off by %d s is found, to a second', (offS) => {
    const writes = shifted('go-lease', offS * 1_000);
    for (const report of bothReports(writes)) {
      const { clockOffsetMs, remarks } = onlyLock(report);
      expect(clockOffsetMs?.min).toBeGreaterThan(offS * 1_000 - 1_050);
      expect(clockOffsetMs?.max).toBeLessThan(offS * 1_000 + 1_050);
      expect(clockOffsetMs!.max - clockOffsetMs!.min).toBeLessThanOrEqual(1_000);
      const direction = offS > 0 ? 'ahead of' : 'behind';
      expect(remarks.filter((remark) => remark.includes(direction))).toHaveLength(1);
      if (offS < -6) continue;
      expect(denials(report)).toEqual([]);
    }
  });

  it('that is further behind than the lease would have takeovers denied', () => {
    const writes = shifted('go-lease', -30_000);
    expect(denials(auditReport(writes.map(eventOf)))).toEqual(['S1 StaleRenewTime']);
  });

  it('that is further behind than the lease has its next takeover denied, though its renewals pass', () => {
    // Four renewals, and nobody has taken the lock: the rule itself has found nothing yet.
    const writes = shifted('go-lease', -30_000).slice(2, 6);
    for (const report of bothReports(writes)) {
      expect(denials(report)).toEqual([]);
      const { nextTakeoverDenied, remarks } = onlyLock(report);
      expect(nextTakeoverDenied).toBe(true);
      expect(remarks).toEqual([
        expect.stringMatching(/^its holder’s clock is (29|30)(\.\d)? s or more behind/),
      ]);
      expect(remarks[0]).toContain(
        'denied (S1 StaleRenewTime) until that lock has been expired for another 6 s',
      );
      expect(report.conclusion).toMatchObject({ startWith: 'audit-only', denied: 0 });
      expect(report.conclusion.sentence).toContain('S1 StaleRenewTime');
    }
  });

  describe('under `staleRenewTime: Deny`', () => {
    const denying = clusterPolicy('staleRenewTime: Deny');

    it('is not told that waiting helps', () => {
      for (const report of bothReports(shifted('go-lease', -30_000).slice(2, 6), denying))
        expect(onlyLock(report).remarks[0]).toContain('denied (S3 StaleRenewTime) however long it waits');
    });

    it('has its acquisitions denied', () =>
      expect(denials(auditReport(shifted('go-lease', -30_000).map(eventOf), newHistory(denying)))).toEqual([
        'S3 StaleRenewTime',
      ]));

    it('gets no policy that undoes the field', () => {
      const report = auditReport(shifted('go-lease', -30_000).map(eventOf), newHistory(denying));
      expect(report.suggestedPolicies).toBe('');
      expect(report.withoutPolicy[0]).toContain('correct the clock');
    });

    it.each(recordings())('costs the recorded client %s nothing', (name) => {
      const events = writesOf(name).map(eventOf);
      expect(denials(auditReport(events, newHistory(denying)))).toEqual(denials(auditReport(events)));
    });
  });

  it('that is more than a day behind is not told that waiting helps', () => {
    const report = watchReport(shifted('go-lease', -25 * 3_600_000).slice(2, 6));
    expect(onlyLock(report).remarks[0]).toContain('denied (S1 StaleRenewTime) however long it waits');
  });

  it('is estimated from a list if no renewal was seen', () => {
    const history = newHistory();
    history.locks.found(orders, lease(orders, { renewedAgoMs: 30_000, stampedAgoMs: 0 }), monotonicMs(0));
    const report = watchReport([], history);
    expect(onlyLock(report)).toMatchObject({ renewals: 0, nextTakeoverDenied: true });
    expect(onlyLock(report).remarks[0]).toContain('unless its holder has written something else since');
  });

  it.each([
    ['hardly behind by the lease', -6_500, ''],
    ['behind while a policy only warns', -30_000, '{ reason: StaleRenewTime, enforcement: Warn }'],
  ])('that is %s has no takeover denied', (_, offMs, rule) => {
    const writes = shifted('go-lease', offMs).slice(2, 6);
    const report = watchReport(writes, newHistory(rule && clusterPolicy(`rules: [${rule}]`)));
    expect(onlyLock(report).nextTakeoverDenied).toBe(false);
  });

  it('that is in step is not remarked on', () => {
    const { clockOffsetMs, remarks } = onlyLock(auditReport(eventsOf('fabric8-lease-release')));
    expect(clockOffsetMs!.min).toBeLessThanOrEqual(100);
    expect(clockOffsetMs!.max).toBeGreaterThanOrEqual(-100);
    expect(remarks).toEqual([]);
  });

  it('that candidates compare with theirs gets a warning', () => {
    const writes = shifted('fabric8-lease-release', -5_000);
    const { remarks } = onlyLock(auditReport(writes.map(eventOf)));
    expect(remarks.join()).toContain('they will take a live lock, and be denied; set the clock');
  });
});

describe('an audit log', () => {
  it('shows who releases a lock, which is denied if the holder’s pod was running', () => {
    const release = { holderIdentity: '', leaseDurationSeconds: 1 };
    const [logged, watched] = bothReports(withUpdate(untilRenewal('go-lease-release'), 200, eve, release));
    expect(denials(logged)).toEqual(['U11 ForeignRelease']);
    expect(onlyLock(logged).offences[0]).toMatchObject({ count: 1, onlyIfPodRan: 1 });
    expect(denials(watched)).toEqual([]);
  });

  it.each([
    ['lockwarden-system', 'lockwarden', '', []],
    ['team', 'lockwarden', '', ['U11 ForeignRelease']],
    ['lockwarden-system', 'kubectl', '', ['U11 ForeignRelease']],
    ['lockwarden-system', 'lockwarden', 'x-0', ['U15 PrematureTakeover']],
  ])(
    'lets only a replica release early: an account in %s, with %s, writes %j',
    (namespace, agent, holderIdentity, denied) => {
      const user = { ...eve, username: `system:serviceaccount:${namespace}:guard` };
      const writes = withUpdate(untilRenewal('go-lease-release'), 200, user, { holderIdentity });
      const last = { ...writes.at(-1)!, agent };
      expect(denials(auditReport(writes.with(-1, last).map(eventOf)))).toEqual(denied);
    },
  );

  it('shows who deletes a lock, so that an early re-creation is denied and not only warned about', () => {
    const writes = withUpdate(untilRenewal('go-lease'), 900, eve, { holderIdentity: 'x-0' });
    const { request, ...last } = writes.pop()!;
    const object = replaced(request.object, /"uid":"[^"]+"/g, '"uid":"another"');
    writes.push(
      { ...last, atMs: last.atMs - 500, request: { ...request, operation: 'DELETE', object: null } },
      { ...last, request: { ...request, operation: 'CREATE', object, oldObject: null } },
    );
    const [logged, watched] = bothReports(writes);
    expect(denials(logged)).toEqual(['C3 PrematureRecreation']);
    expect(onlyLock(logged)).toMatchObject({ deletions: 1, unseen: 0 });
    expect(onlyLock(watched).offences).toMatchObject([
      { enforcement: 'Warn', reason: 'PrematureRecreation' },
      { enforcement: 'Audit', reason: 'LiveLockDeleted' },
    ]);
    const sentOnly = writes.map((write) => ({ ...eventOf(write), level: 'Request' }));
    expect(denials(auditReport(sentOnly))).toEqual(['C3 PrematureRecreation']);
    const withoutDeletion = writes.toSpliced(-2, 1).map(eventOf);
    expect(denials(auditReport(withoutDeletion))).toEqual([]);
  });
});

describe('missed writes', () => {
  it('between two lists count as one change, and are not checked', () => {
    const { locks } = newHistory();
    for (const atMs of [0, 1_000]) locks.found(orders, lease(orders), monotonicMs(atMs));
    expect(locks.get(orders)).toMatchObject({ unseen: 0, holderChanges: 0 });
    locks.found(orders, lease(orders, { holder: 'b', version: 9 }), monotonicMs(2_000));
    expect(locks.get(orders)).toMatchObject({ unseen: 1, holderChanges: 1, writes: 0 });
    locks.vanished(orders, monotonicMs(3_000));
    expect(locks.get(orders)).toMatchObject({ unseen: 2, deletions: 0, last: null });
  });

  it('in a log that is out of order are not checked', () => {
    const events = eventsOf('go-lease');
    const [moved] = events.splice(4, 1);
    const report = auditReport([...events.slice(0, 9), moved!, ...events.slice(9)]);
    expect(denials(report)).toEqual([]);
    expect(onlyLock(report).unjudged).toBeGreaterThan(0);
  });
});

describe('the conclusion', () => {
  it('says if nothing was seen', () => {
    const { conclusion, locks } = auditReport([]);
    expect(locks).toEqual([]);
    expect(conclusion).toMatchObject({ startWith: 'audit-only', denied: 0 });
    expect(conclusion.sentence).toMatch(/^Nothing was seen/);
  });

  it('is cautious if no lock changed hands', () => {
    const writes = writesOf('go-lease').slice(0, 4);
    const { conclusion } = watchReport(writes);
    expect(conclusion).toMatchObject({ startWith: 'audit-only', denied: 0, holderChanges: 0 });
    expect(conclusion.sentence).toContain('no lock changed hands');
    expect(conclusion.sentence).toContain('Install it audit-only first');
  });

  it('ignores excluded locks', () => {
    const report = watchReport(replaced(withTheft('go-lease'), 'el-go-lease-453f', 'kube-system'));
    expect(onlyLock(report)).toMatchObject({ guarded: false, denied: 0, offences: [] });
    expect(onlyLock(report).unguardedWhy).toContain('kube-system');
    expect(report.conclusion.sentence).toContain('Nothing that was seen');
  });
});

describe('policies of the cluster', () => {
  it('are applied, and compared with the built-in defaults', () => {
    const report = watchReport(withTheft('go-lease'), newHistory(clusterPolicy('enforcement: Audit')));
    expect(report).toMatchObject({ policies: ['clusterlockpolicy/all'], conclusion: { denied: 0 } });
    expect(onlyLock(report)).toMatchObject({ denied: 0, deniedByDefaults: 1 });
  });

  it('about requesters are applied only to an audit log', () => {
    const policy = clusterPolicy('candidates: { serviceAccounts: [team/orders] }');
    const [logged, watched] = bothReports(writesOf('go-lease'), policy);
    expect(denials(watched)).toEqual([]);
    expect(watched.limits.join()).toContain('`candidates`');
    expect(denials(logged)).toEqual(['P2 CandidateNotAllowed']);
    expect(logged.limits).toEqual([]);
  });
});

describe('the suggested policies', () => {
  it('only add tolerance for clients that are slightly early', () => {
    const writes = withUpdate(untilRenewal('fabric8-lease-release'), 4_700, eve, { holderIdentity: 'x-0' });
    const report = auditReport(writes.map(eventOf));
    expect(denials(report)).toEqual(['U15 PrematureTakeover']);
    expect(report.suggestedPolicies).toContain('tolerance: 1.5s');
    expect(report.suggestedPolicies).not.toContain('Audit');
    expectToFit(report.suggestedPolicies, writes);
  });

  it('name the earlier policy whose shorter tolerance would override a new one', () => {
    const writes = withUpdate(untilRenewal('fabric8-lease-release'), 4_700, eve, { holderIdentity: 'x-0' });
    const earlier = auditReport(writes.map(eventOf)).suggestedPolicies.replace('1.5s', '100ms');
    expect(auditReport(writes.map(eventOf), newHistory(earlier))).toMatchObject({
      suggestedPolicies: '',
      withoutPolicy: [
        expect.stringMatching(/clusterlockpolicy\/preflight-\S+ would override it.* 1\.5s there/),
      ],
    });
  });

  it('offer Strict only to client-go', () => {
    const { suggestedPolicies, strictPolicies } = auditReport(eventsOf('go-lease'));
    expect(suggestedPolicies).toBe('');
    expect(strictPolicies).toContain('profile: Strict');
    expectToFit(strictPolicies, writesOf('go-lease'));
    expect(auditReport(eventsOf('python-lease')).strictPolicies).toBe('');
    // Its Lease gets the count of transitions from the ConfigMap.
    expect(auditReport(eventsOf('go26-configmapsleases')).strictPolicies).toBe('');
  });
});

it.each([
  ['null', /held without a duration/],
  ['2', /^[^|]*only 1 s is protected[^|]*$/],
  ['1', /no longer than the tolerance.*later than its lease of 1 s expires/],
])('a lease of %s seconds gets a remark', (seconds, remark) => {
  const writes = replaced(writesOf('go-lease').slice(0, 8), 'Seconds":6', `Seconds":${seconds}`);
  expect(onlyLock(watchReport(writes)).remarks.join('|')).toMatch(remark);
});

it('an exception keeps the exemptions of the policy that it overrides', () => {
  const writes = withTheft('go-lease');
  const before = clusterPolicy('exempt: { users: [jane], groups: [sre] }');
  const report = auditReport(writes.map(eventOf), newHistory(before));
  const after = storeOf(`${before}---\n${report.suggestedPolicies}`);
  expect(after.resolve(onlyLock(report))?.settings.exempt).toEqual({
    usernames: ['jane', 'eve'],
    groups: ['sre'],
  });
});
