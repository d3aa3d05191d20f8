import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { readLogAsEvidence } from '../../../../../src/extras/diagnosis/command/log-evidence.ts';
import { decide } from '../../../../../src/core/decide.ts';
import { builtInDefaults } from '../../../../../src/core/settings.ts';
import { lockoutEndMessage, lockoutMessage } from '../../../../../src/features/lockouts/lockout.ts';
import { emptyEvidence } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { diagnoseLockLosses } from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import {
  belongsToLockout,
  lockoutIncidents,
} from '../../../../../src/extras/diagnosis/lockouts/incidents.ts';
import { at, facts, record, stored, t0, update } from '../../../../support/locks.ts';

const time = (seconds: number): string => new Date(t0 + 1_000 * seconds).toISOString();
const every = (step: number, until: number): number[] =>
  Array.from({ length: until / step }, (_, index) => step * (index + 1));
const logged = (seconds: number, message = ''): string =>
  `${time(seconds)} Failed to update lock: admission webhook "locks.lockwarden.dev" denied the request: ${message}`;

/** The real rejection of a takeover, so that a change of its wording shows here. */
function takeover(seconds: number, renewedAt: number): string {
  const nowMs = t0 + 1_000 * seconds;
  const renewed = t0 + 1_000 * renewedAt;
  const before = stored({ ...record({ holder: 'a', renewed }), leaseDurationMs: 600_000 }, renewed, 'a');
  const write = update(before, stored(record({ holder: 'b', renewed: nowMs }), nowMs, 'b'));
  return logged(
    seconds,
    decide(write, facts({ serverNow: at(nowMs) }), builtInDefaults).violations[0]?.message,
  );
}

const rejected = (seconds: number, rule: string): string =>
  logged(seconds, `lease/team/election: no; [lockwarden ${rule}, built-in defaults]`);
const recreations = every(3, 12).map((seconds) => rejected(seconds, 'C3 PrematureRecreation'));

async function incidentsOf(
  lines: readonly string[],
  renewedMs: number | null = null,
  pod: string | null = null,
) {
  const evidence = emptyEvidence();
  const chunks = Readable.from([Buffer.from(`${lines.join('\n')}\n`)]);
  await readLogAsEvidence(evidence, chunks, { file: 'log', pod, nowMs: t0 + 3_600_000 });
  const known = diagnoseLockLosses(evidence).incidents;
  return [...known, ...lockoutIncidents(evidence, known, () => renewedMs)];
}

const advice: unknown = expect.stringMatching(
  /wait until the lease expires.*lockwarden release lease\/election -n team --reason TEXT/,
);
const lasting = [{ lock: 'lease/team/election', cause: 'BlockedByAdmission', ongoing: true, advice }];

it('finds a candidate that may not create a deleted lock', async () => {
  expect(await incidentsOf(recreations)).toMatchObject(lasting);
  expect(await incidentsOf(recreations.slice(0, 2))).toEqual([]);
});

it('tells a silent holder from one that renews while a thief is rejected', async () => {
  const silentFor = (total: number) => incidentsOf(every(2, total).map((seconds) => takeover(seconds, 0)));
  expect(await silentFor(290)).toEqual([]);
  expect(await silentFor(310)).toMatchObject(lasting);
  for (const gap of [2, 26])
    expect(await incidentsOf(every(2, 200).map((each) => takeover(each + 1, each - (each % gap))))).toEqual(
      [],
    );
});

it('takes neither the canary for an election, nor the API server for a candidate', async () => {
  expect(await incidentsOf(recreations.map((line) => line.replace('election', 'lockwarden-canary')))).toEqual(
    [],
  );
  const quoted = recreations.map((line) =>
    line.replace('Failed to update lock', 'dispatcher.go:225] rejected by webhook "locks.lockwarden.dev"'),
  );
  const firstSentences = async (lines: readonly string[]) =>
    (await incidentsOf(lines, null, 'team/some-pod')).map(({ evidence }) => evidence[0]);
  expect(await firstSentences(quoted)).toEqual([expect.stringContaining('rejected a candidate')]);
  expect(await firstSentences(recreations)).toEqual([expect.stringContaining('candidate team/some-pod')]);
});

it('advises no release once somebody leads', async () => {
  const acquired = `${time(14)} successfully acquired lease team/election`;
  for (const found of [
    await incidentsOf([...recreations, acquired]),
    await incidentsOf(recreations, t0 + 14_000),
  ])
    expect(found).toMatchObject([
      { ongoing: false, advice: expect.not.stringContaining('release') as unknown },
    ]);
});

it('leaves the remedy for a policy to `status`, because a log may be old', async () => {
  const found = await incidentsOf(
    every(3, 30).map((seconds) => rejected(seconds, 'P1 LeaseDurationOutOfBounds')),
  );
  expect(found).toMatchObject([{ advice: expect.stringContaining('lockwarden status') as unknown }]);
  expect(found[0]?.advice).not.toMatch(/suspend|release/);
});

it('joins the statements of a replica', async () => {
  const line = (seconds: number, msg: string, more = {}): string => {
    const who = { lock: 'lease/team/election', requester: 'b', reason: 'PrematureRecreation', policy: '' };
    const when = { sinceMs: t0, refusedAtMs: t0 + 1_000 * seconds };
    return JSON.stringify({
      level: 'warn',
      time: time(seconds),
      msg,
      ...who,
      ...when,
      isReleasable: true,
      ...more,
    });
  };
  const lines = [0, 30, 60, 90, 120].map((seconds) => line(seconds, lockoutMessage));
  expect(await incidentsOf(lines)).toMatchObject(lasting);
  const end = line(120, lockoutEndMessage, { endedAtMs: t0 + 135_000 });
  expect(await incidentsOf([...lines, end])).toMatchObject([{ ongoing: false, leaderlessMs: 135_000 }]);
  const evidence = [expect.stringContaining('was deleted')];
  expect(await incidentsOf([line(0, lockoutMessage, { renewedAtMs: t0 - 45_000 })])).toMatchObject([
    { time: time(-45), leaderlessMs: 45_000, evidence },
  ]);
});

it('advises a correct clock, and no release, if a policy denies stale renew times', async () => {
  const cause = { lock: 'lease/team/election', reason: 'StaleRenewTime', isReleasable: false };
  const times = { sinceMs: t0, refusedAtMs: t0 + 3_000, time: time(3) };
  const ofReplica = JSON.stringify({ ...cause, ...times, requester: 'b', policy: 'p', msg: lockoutMessage });
  const ofCandidate = every(3, 12).map((seconds) =>
    rejected(seconds, 'S3 StaleRenewTime').replace(
      /^\S+/,
      `E0301 ${time(seconds).slice(11, 23)}000 1 leaderelection.go:436]`,
    ),
  );
  const advice: unknown = expect.stringMatching(/^Correct the clock/);
  for (const lines of [[ofReplica], ofCandidate])
    expect(await incidentsOf(lines)).toMatchObject([{ cause: 'BlockedByAdmission', advice }]);
});

it.each([
  [true, rejected(1, 'C3 PrematureRecreation')],
  [true, 'admission webhook "lockwarden" denied the request: PrematureRecreation'],
  [true, 'failed calling webhook "not-expired.leases.lockwarden.dev": context deadline exceeded'],
  [true, "ValidatingAdmissionPolicy 'lockwarden-switch' with binding 'lockwarden-switch' denied request"],
  [false, 'leases "election" is forbidden: User "system:serviceaccount:team:lockwarden" cannot update it'],
  [false, 'admission webhook "example.com" denied the request: the label lockwarden is missing'],
])('counts a failed request as part of a lockout (%s): %s', async (belongs, message) => {
  const failures = { lock: 'lease/team/election', count: 1, first: time(1), last: time(1), message };
  expect(belongsToLockout(failures, await incidentsOf(recreations), [])).toBe(belongs);
});

it('does not blame lockwarden for an unnamed blocker of a lock that is named like it', async () => {
  const lock = 'lease/lockwarden-demo/lockwarden';
  const unnamed = (await incidentsOf(recreations)).map((each) => ({ ...each, lock, group: lock }));
  const named = unnamed.map((each) => ({ ...each, group: 'the webhook locks.lockwarden.dev' }));
  const message = rejected(1, 'C3 PrematureRecreation');
  const failures = { lock, count: 1, first: time(1), last: time(1), message };
  expect(belongsToLockout(failures, [], unnamed)).toBe(false);
  expect(belongsToLockout(failures, [], named)).toBe(true);
});
