/** Each field that can lock a candidate out is known to every command. The rejections come from the real rules. */
import { Readable } from 'node:stream';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { runExplainCommand } from '../../../src/commands/explain/explain.ts';
import type { MayEnforceReport } from '../../../src/commands/review/may-enforce.ts';
import { runStatusCommand } from '../../../src/commands/status/status.ts';
import { holderClockBehindMs } from '../../../src/core/holder/clock.ts';
import type { LockRecord } from '../../../src/core/lock.ts';
import { remedyForReason } from '../../../src/core/reasons.ts';
import { lockRecordOf } from '../../../src/core/time/stamps.ts';
import { monotonicMs } from '../../../src/core/time/time.ts';
import { emptyEvidence } from '../../../src/extras/diagnosis/evidence/evidence.ts';
import { diagnoseLockLosses } from '../../../src/extras/diagnosis/incidents/incident.ts';
import { lockoutIncidents } from '../../../src/extras/diagnosis/lockouts/incidents.ts';
import { restrictsCandidates } from '../../../src/enforcing/reelection.ts';
import { PolicyAdmissionLinter } from '../../../src/features/lint/replica/policy-review.ts';
import { lockoutMessage, lockoutOf } from '../../../src/features/lockouts/lockout.ts';
import { readLogAsEvidence } from '../../../src/extras/diagnosis/command/log-evidence.ts';
import { apiVersion, lockPolicyDefinition } from '../../../src/policy/api.ts';
import { fieldNames, fields, type DescribedReason } from '../../../src/policy/fields.ts';
import { requirements } from '../../../src/policy/values.ts';
import type { AdmissionRequest } from '../../../src/webhook/judge/review.ts';
import { buildRejectionRecord, violationLogMessages } from '../../../src/webhook/log/record.ts';
import { read } from '../../project/style/tree.ts';
import { lock, t0 } from '../../support/locks.ts';
import { clusterPerTest, type Cluster } from '../../support/inspect/cluster.ts';
import { install as installIn, metadataOf, own, ownNamespace } from '../../support/inspect/installed.ts';
import { hourMs, type Written } from '../../support/inspect/leases.ts';
import { generated } from '../policy/generated.ts';
import { storeWith, team } from '../../support/policy/policies.ts';
import { afterElections, condition, elect, type Client } from './review/support/elections.ts';
import { afterRollout, install, time, week, type Installation } from './review/support/installation.ts';
import { resultOf } from '../../support/commands/io.ts';

const healthy: Client = { account: 'app', suffix: '', durationS: 15, clockBehindMs: 3_000 };

/** For each rule of a field: a policy that `healthy` meets, and how a client breaks it. */
const cases: Record<DescribedReason, { spec: object; fault: Partial<Client> }> = {
  LeaseDurationOutOfBounds: { spec: { leaseDuration: { max: '60s' } }, fault: { durationS: 600 } },
  CandidateNotAllowed: { spec: { candidates: { serviceAccounts: ['team/app'] } }, fault: { account: 'job' } },
  HolderMismatch: { spec: { candidates: { holder: 'PodName' } }, fault: { suffix: '_1f' } },
  ConditionNotMet: { spec: condition('after.leaseDurationSeconds < 100.0'), fault: { durationS: 600 } },
  StaleRenewTime: { spec: { staleRenewTime: 'Deny' }, fault: { clockBehindMs: hourMs / 4 } },
};

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  installIn(cluster);
  cluster.objects.set('/api/v1/namespaces/team', { metadata: metadataOf('team') });
});
const clock = { monotonicMs: () => monotonicMs(0), wallMs: () => t0 };

function heldBy({ account, suffix, durationS, clockBehindMs = 0 }: Client): Written {
  const times = { stampedAgoMs: 2_000, renewedAgoMs: 2_000 + clockBehindMs };
  return { holder: `${account}-0${suffix}`, durationS, ...times };
}

function warningsAtApply(spec: object, holder: Client, written: Partial<LockRecord> = {}): readonly string[] {
  const { after, requester } = elect(holder, {}, 'Audit').write;
  const holding = {
    record: { ...lockRecordOf(after)!, ...written },
    requester,
    clockBehindMs: holderClockBehindMs(after),
  };
  const linter = new PolicyAdmissionLinter({
    store: storeWith(),
    ownNamespace,
    monotonicMs: () => 0,
    locksIn: () => [lock],
    holdingOf: () => holding,
    hasAccount: () => true,
  });
  const request = {
    kind: { kind: 'LockPolicy' },
    namespace: 'team',
    name: 'p',
    object: { spec },
    oldObject: null,
  };
  return linter.review(request as AdmissionRequest).warnings;
}

async function mayEnforce(installation: Installation): Promise<MayEnforceReport> {
  const { out } = await (await install(installation)).review({ mayEnforce: true, output: 'json' });
  return JSON.parse(out) as MayEnforceReport;
}

/** An old policy, and a holder that has led for so long that no record tells of it. */
function withOldHolder(spec: object, holder: Client): Installation {
  return {
    ...afterRollout(),
    policies: { 'team/p': spec },
    metadata: { 'team/p': { creationTimestamp: time(2 * week) } },
    lease: lock.name,
    written: heldBy(holder),
    account: holder.account,
  };
}

function serve(spec: object, written: Written, conditions: readonly object[] = []): void {
  const metadata = { ...metadataOf('p'), namespace: 'team', generation: 1 };
  for (const scope of ['', '/namespaces/team'])
    cluster.lists.set(`/apis/${apiVersion}${scope}/lockpolicies`, [
      { metadata, spec, status: { conditions } },
    ]);
  cluster.leases('team', { [lock.name]: written });
}

async function statusAndExplanation(): Promise<readonly string[]> {
  const common = { kubeconfig, output: 'table' } as const;
  const ofStatus = { ...common, namespace: ownNamespace, wait: false, timeout: '5m' };
  const ofExplain = { ...common, lockwardenNamespace: ownNamespace, lock: `lease/team/${lock.name}` };
  const status = await resultOf((io) => runStatusCommand(ofStatus, io), { clock });
  const explanation = await resultOf((io) => runExplainCommand(ofExplain, io), { clock });
  return [status, explanation].map(({ text }) => text.replaceAll(/\s+/g, ' '));
}

/** The advice of `diagnose` for each incident in a log. */
async function adviceFrom(lines: readonly string[]): Promise<readonly string[]> {
  const evidence = emptyEvidence();
  const chunks = Readable.from([Buffer.from(`${lines.join('\n')}\n`)]);
  await readLogAsEvidence(evidence, chunks, { file: 'log', pod: null, nowMs: t0 + hourMs });
  const known = diagnoseLockLosses(evidence).incidents;
  return [...known, ...lockoutIncidents(evidence, known, () => null)].map(({ advice }) => advice);
}

const attemptTimes = [0, 3, 6, 9].map((seconds) => new Date(t0 + 1_000 * seconds).toISOString());

describe.each(requirements)('$path', ({ reason, field }) => {
  const remedy = remedyForReason(reason)!.replace(/\.$/, '');

  it('is listed in the reference', () => {
    const [, section = ''] = read('docs/reference/policies.md').split('### Requirements for candidates');
    expect(section.split('\n#')[0]).toContain(`\`${field}`);
  });

  describe.each([
    ['all locks', {}],
    ['one lock', { match: { names: [lock.name] } }],
  ])('in a policy for %s', (_, scope) => {
    const spec = { ...cases[reason].spec, ...scope };
    const faulty = { ...healthy, ...cases[reason].fault };
    const attempt = () => elect(faulty, { 'team/p': spec }, 'Deny');

    it('rejects only the faulty candidate, and warns of only such a holder at apply', () => {
      expect(attempt().decision.violations[0]).toMatchObject({ reason, enforcement: 'Deny' });
      expect(elect(healthy, { 'team/p': spec }, 'Deny').decision.outcome).toBe('Allow');
      expect(warningsAtApply(spec, faulty)).toEqual([expect.stringContaining(`[${reason}]`)]);
      expect(warningsAtApply(spec, healthy)).toEqual([]);
      expect(restrictsCandidates(team(spec))).toBe(true);
    });

    it.each([{}, { enforcement: 'Audit' }])(
      'gets a yes only with a healthy holder, with %j',
      async (mode) => {
        const { answer, lockouts } = await mayEnforce(withOldHolder({ ...spec, ...mode }, faulty));
        expect(answer).toBe('no');
        expect(lockouts[0]?.message).toContain(remedy);
        expect((await mayEnforce(withOldHolder({ ...spec, ...mode }, healthy))).answer).toBe('yes');
      },
    );

    it('gets no yes if a faulty client has led before the policy was applied', async () => {
      const clients = [{ ...faulty, account: 'job' }, healthy];
      const { answer } = await mayEnforce(afterElections(clients, {}, { 'team/p': spec }));
      expect(answer).not.toBe('yes');
    });

    it('has a remedy in `status` while the faulty holder leads', async () => {
      const [message] = warningsAtApply(spec, faulty);
      serve(spec, heldBy(faulty), [{ type: 'LocksOut', status: 'True', reason: 'HolderRefused', message }]);
      expect((await statusAndExplanation())[0]).toContain(remedy);
    });

    it('has a remedy in `status` and `explain` once nobody leads', async () => {
      const { write, decision } = attempt();
      serve(spec, { holder: 'app-0', renewedAgoMs: hourMs, createdAgoMs: 2 * hourMs });
      for (const text of await statusAndExplanation()) expect(text).not.toContain(remedy);
      const data = { a: JSON.stringify([lockoutOf(write, decision, t0)]) };
      cluster.objects.set(`${own}/configmaps/lockwarden-lockouts`, { data });
      for (const text of await statusAndExplanation()) expect(text).toContain(remedy);
    });

    it('has a remedy in `diagnose`, from each kind of log', async () => {
      const { write, decision, effective } = attempt();
      const lockout = { ...lockoutOf(write, decision, t0), sinceMs: t0, time: time(0), msg: lockoutMessage };
      const rejections = attemptTimes.map((at) => {
        const judged = { reviewUid: at, instance: 'a', atMs: Date.parse(at) };
        const record = buildRejectionRecord(write, decision, judged, effective);
        return JSON.stringify({ time: at, ...record, msg: violationLogMessages.Deny });
      });
      const ofCandidate = attemptTimes.map(
        (at) =>
          `E0301 ${at.slice(11, 23)}000 1 leaderelection.go:436] Failed to update lock: admission webhook "locks.lockwarden.dev" denied the request: ${decision.violations[0]?.message ?? ''}`,
      );
      const ofReplica = [...rejections, JSON.stringify(lockout)];
      for (const lines of [ofReplica, ofReplica.slice(-1), ofCandidate])
        expect(await adviceFrom(lines)).toEqual([expect.stringContaining(remedy)]);
    });
  });
});

it('a field that declares no requirement locks no client out', async () => {
  const requiring = fieldNames.filter((field) => fields[field].requires !== null);
  const specs = generated(lockPolicyDefinition.spec, [...requiring, 'match', 'profile', 'rules']);
  const clients = [healthy, ...Object.values(cases).map(({ fault }) => ({ ...healthy, ...fault }))];
  await fc.assert(
    fc.property(specs, fc.constantFrom(...clients), (spec, client) => {
      expect(elect(client, { 'team/p': spec }, 'Deny').decision.outcome).not.toBe('Deny');
    }),
  );
});

it('a candidate that is days behind is told of its clock, also without a policy', async () => {
  const { write, decision } = elect({ ...healthy, clockBehindMs: 72 * hourMs }, {}, 'Deny');
  cluster.leases('team', { [lock.name]: { renewedAgoMs: hourMs, createdAgoMs: 2 * hourMs } });
  const data = { a: JSON.stringify([lockoutOf(write, decision, t0)]) };
  cluster.objects.set(`${own}/configmaps/lockwarden-lockouts`, { data });
  for (const text of await statusAndExplanation()) {
    expect(text).toContain('Correct the clock');
    expect(text).not.toContain('now would pass');
  }
});

describe('without `staleRenewTime: Deny`', () => {
  const spec = { enforcement: 'Deny' };
  const daysBehind = { ...healthy, clockBehindMs: 72 * hourMs };

  it('a holder that is days behind gets a warning at apply, and no yes', async () => {
    expect(warningsAtApply(spec, daysBehind)).toEqual([expect.stringContaining('[StaleRenewTime]')]);
    const { answer, lockouts } = await mayEnforce({ ...withOldHolder({}, daysBehind), policies: {} });
    expect(answer).toBe('no');
    expect(lockouts[0]?.message).toContain('Correct the clock');
  });

  it.each([15, 7_200])('a holder that only waits one more lease of %i s gets a yes', async (durationS) => {
    const holder = { ...healthy, durationS, clockBehindMs: 12 * hourMs };
    expect(warningsAtApply(spec, holder)).toEqual([]);
    expect((await mayEnforce(withOldHolder(spec, holder))).answer).toBe('yes');
  });

  it('a holder that writes no renew time gets no warning, because its takeover passes', () => {
    const written = { renewTime: null };
    expect(warningsAtApply(spec, daysBehind, written)).toEqual([]);
    expect(warningsAtApply({ staleRenewTime: 'Deny' }, daysBehind, written)).toEqual([
      expect.stringContaining('its acquire time is'),
    ]);
  });
});

it('`staleRenewTime: Delay` restricts nobody', () => {
  const spec = { staleRenewTime: 'Delay' } as const;
  expect(restrictsCandidates(team(spec))).toBe(false);
  expect(warningsAtApply(spec, { ...healthy, ...cases.StaleRenewTime.fault })).toEqual([]);
});

describe('a lock whose time is days old, and whose holder also writes its labels', () => {
  const written = { holder: 'app-0', ownsLabels: true, stampedAgoMs: 12_000, renewedAgoMs: 72 * hourMs };
  const changes = [
    ['is abandoned if only the labels change', { stampedAgoMs: 1_000 }, false],
    ['has a slow clock if the time changes too', { stampedAgoMs: 1_000, renewedAgoMs: 71 * hourMs }, true],
  ] as const;

  /** Changes the lock once a command has begun to watch it. */
  function changeAfterRead(served: Cluster, change: Written): void {
    const { intercept } = served;
    served.intercept = (asked) => {
      if (asked.url.searchParams.has('watch'))
        served.leases('team', { [lock.name]: { ...written, ...change, version: 2 } });
      return intercept(asked);
    };
  }

  it.each(changes)('%s, says `review --may-enforce`', async (_, change, isSlow) => {
    const commands = await install({ ...withOldHolder({}, healthy), policies: {}, written });
    changeAfterRead(commands.cluster, change);
    const { out } = await commands.review({ mayEnforce: true, output: 'json' });
    expect((JSON.parse(out) as MayEnforceReport).answer).toBe(isSlow ? 'no' : 'yes');
  });

  it.each(changes)('%s, says `explain`', async (_, change, isSlow) => {
    cluster.leases('team', { [lock.name]: written });
    changeAfterRead(cluster, change);
    const options = { kubeconfig, lockwardenNamespace: ownNamespace, lock: `lease/team/${lock.name}` };
    const { text } = await resultOf((io) => runExplainCommand({ ...options, output: 'table' }, io), {
      clock,
    });
    expect(text.replaceAll(/\s+/g, ' ').includes('could not take it again')).toBe(isSlow);
  });
});
