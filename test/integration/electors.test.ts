/** Legitimate elections of client-go are not affected by lockwarden, whether it is running or down. */
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, afterEach, beforeAll, describe, expect, inject, test, vi } from 'vitest';

import type { KubeError } from '../../src/kube-client/errors.ts';
import { holderChangedLogMessage } from '../../src/webhook/log/record.ts';
import { startControlPlane, type ControlPlane } from '../support/audited-plane.ts';
import { CandidateProcess, type CandidateOptions } from '../../src/sandbox/candidate-process.ts';
import { failureOf } from '../support/kube-client/cluster.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';
import { candidate, identityForms } from '../support/identity-forms.ts';
import { createCandidate, type Candidate } from './support/candidate.ts';
import { ElectorGroup, releasing, untilRenewed } from './support/pod-elector.ts';
import { clientFor, mergePatch } from './support/requests.ts';
import { startServe, sumOf, untilInCharge, type ServeProcess } from './support/serve-process.ts';

/** The default of `CandidateProcess`. */
const leaseDurationMs = 3_000;
/** client-go's defaults. With the short lease, a request times out after a second. */
const ordinary = { leaseDurationMs: 15_000, renewDeadlineMs: 10_000 };

let controlPlane: ControlPlane;
let namespace: TestNamespace;
let lockwarden: ServeProcess;
let rogue: Candidate;
let electors: ElectorGroup;

beforeAll(async () => {
  controlPlane = await startControlPlane({ binaries: inject('binaries'), audit: true });
  lockwarden = startServe({ kubeconfig: controlPlane.kubeconfig });
  namespace = await createTestNamespace(controlPlane.kubeconfig, 'electors');
  electors = new ElectorGroup(namespace);
  await namespace.serviceAccount('candidate');
  rogue = await createCandidate(namespace, 'candidate', 'rogue');
  await untilGuarded();
});

afterEach(() => electors.killAll());

afterAll(async () => {
  await lockwarden.kill();
  rogue.close();
  await controlPlane.stop();
});

/** Resolves once lockwarden is ready and called. */
async function untilGuarded(): Promise<void> {
  await lockwarden.untilReady();
  const client = clientFor(controlPlane.kubeconfig);
  await untilInCharge(client);
  client.close();
}

interface Election {
  readonly leader: CandidateProcess;
  readonly others: readonly CandidateProcess[];
}

/** Starts an election, and waits until all candidates know the leader. They are named after the lock: `crash-0`, `crash-1`... */
async function elect(
  name: string,
  count: number,
  options: Partial<CandidateOptions> = {},
): Promise<Election> {
  const candidates = await Promise.all(
    Array.from({ length: count }, (_, index) => electors.start(name, `${name}-${index}`, options)),
  );
  const { identity } = await Promise.race(candidates.map((each) => each.until('started-leading')));
  await Promise.all(candidates.map((each) => each.until('new-leader', ({ leader }) => leader === identity)));
  const [leader] = candidates.filter((each) => each.identity === identity);
  return { leader: leader!, others: candidates.filter((each) => each !== leader) };
}

/** Waits for the next leader. */
async function next(others: readonly CandidateProcess[]): Promise<CandidateProcess> {
  const { identity } = await Promise.race(others.map((each) => each.until('started-leading')));
  return others.find((each) => each.identity === identity)!;
}

/** A write to a lock as it reached the API server, by its own clock. */
interface Write {
  readonly atMs: number;
  readonly pod: string;
  readonly code: number;
  /** The holder in the request; null if there is none. */
  readonly holder: string | null;
}

interface AuditEvent {
  readonly requestReceivedTimestamp: string;
  readonly user: { readonly extra?: Readonly<Record<string, readonly string[]>> };
  readonly objectRef: { readonly resource: string; readonly namespace: string; readonly name?: string };
  readonly responseStatus: { readonly code: number };
  readonly requestObject?: {
    readonly metadata?: { readonly name?: string };
    readonly spec?: { readonly holderIdentity?: string };
  };
}

/**
 * SOURCE: client-go compares records of whole seconds (metav1.Time in LeaderElectionRecord), so a candidate does not see a renewal
 * within the second of the one before, and counts from up to a second earlier.
 */
const earliestTakeoverMs = leaseDurationMs - 1_000;

/** All writes to a lock so far, in the order of their answers. */
async function writesTo(lock: string): Promise<readonly Write[]> {
  const text = await readFile(controlPlane.auditLog ?? '', 'utf8');
  // NB: the last line may be incomplete.
  const lines = text.slice(0, text.lastIndexOf('\n')).split('\n');
  return lines
    .map((line) => JSON.parse(line) as AuditEvent)
    .filter(({ objectRef, requestObject }) => {
      const name = objectRef.name ?? requestObject?.metadata?.name;
      return objectRef.resource === 'leases' && objectRef.namespace === namespace.name && name === lock;
    })
    .map(({ requestReceivedTimestamp, user, responseStatus, requestObject }) => ({
      // NB: candidates may see what was stored before its writer has been answered.
      atMs: Date.parse(requestReceivedTimestamp),
      pod: user.extra?.['authentication.kubernetes.io/pod-name']?.[0] ?? '',
      code: responseStatus.code,
      holder: requestObject?.spec?.holderIdentity ?? null,
    }));
}

const stored = ({ code }: Write): boolean => code < 300;

/** Resolves once the lock has been written `count` times more. */
async function untilWritten(lock: string, count: number): Promise<void> {
  const before = (await writesTo(lock)).filter(stored).length;
  await expect
    .poll(async () => (await writesTo(lock)).filter(stored).length, { timeout: 20_000 })
    .toBeGreaterThanOrEqual(before + count);
}

/** How long the lock had gone without a write when another holder took it, for each change from holder to holder. */
async function takeoversOf(lock: string): Promise<readonly number[]> {
  const writes = (await writesTo(lock)).filter(stored);
  return writes.flatMap((write, index) => {
    const before = writes[index - 1];
    const taken = before?.holder != null && before.holder !== '' && before.holder !== write.holder;
    return taken && write.holder !== '' ? [write.atMs - before.atMs] : [];
  });
}

/**
 * Expects that no write was rejected, and that lockwarden logged only changes of holder. 409 is a race between candidates, and the
 * API server records 504 if the sender was killed before the response.
 */
async function expectNoneRejected(lock: string): Promise<void> {
  const rejected = (await writesTo(lock)).filter(({ code }) => code !== 409 && code !== 504 && code >= 300);
  expect(rejected).toEqual([]);
  const logged = lockwarden.lines.filter(({ name, msg }) => name === lock && msg !== holderChangedLogMessage);
  expect(logged).toEqual([]);
  const denials = electors.all.flatMap(({ events }) =>
    events.filter(({ error }) => error?.includes('denied')),
  );
  expect(denials).toEqual([]);
}

/** Expects no error since the elector began to lead. Before that, candidates that start together may get conflicts. */
function expectUndisturbed({ identity, events }: CandidateProcess): void {
  const leading = events.slice(events.findIndex(({ event }) => event === 'started-leading'));
  expect(leading.filter(({ event }) => event === 'stopped-leading' || event === 'error')).toEqual([]);
  expect(events.filter(({ event }) => event === 'new-leader').at(-1)).toMatchObject({ leader: identity });
}

function steal(lock: string): Promise<KubeError | null> {
  return failureOf(rogue.locks.patch('leases', lock, 'merge', { spec: { holderIdentity: 'rogue' } }));
}

describe('under lockwarden', () => {
  test('three candidates elect one, and it never notices a rogue', async () => {
    const { leader, others } = await elect('rogue', 3);
    expect(others.flatMap(({ events }) => events).map(({ event }) => event)).not.toContain('started-leading');
    const rejection = await steal('rogue');
    expect(rejection).toMatchObject({ kind: 'forbidden', status: 403 });
    expect(rejection?.message).toContain('U15 PrematureTakeover');
    await untilWritten('rogue', 5);
    const writes = (await writesTo('rogue')).filter(stored);
    expect(new Set(writes.map(({ holder }) => holder))).toEqual(new Set([leader.identity]));
    expectUndisturbed(leader);
    const reported = { name: 'rogue', holder: leader.identity, wouldBeHolder: 'rogue', pod: 'rogue' };
    await expect.poll(() => lockwarden.rejections().at(-1), { timeout: 10_000 }).toMatchObject(reported);
    expect(lockwarden.rejections().every(({ pod }) => pod === 'rogue')).toBe(true);
  });

  test('after a crash another leads, when the lease has expired and not before', async () => {
    const { leader, others } = await elect('crash', 3);
    await leader.kill();
    const successor = await next(others);
    await untilWritten('crash', 3);
    const takeovers = await takeoversOf('crash');
    expect(takeovers).toHaveLength(1);
    expect(takeovers[0]).toBeGreaterThan(earliestTakeoverMs);
    expectUndisturbed(successor);
    await expectNoneRejected('crash');
  });

  test('after a release another leads without waiting for the lease', async () => {
    const leader = await electors.start('release', 'release-0', releasing);
    await leader.until('started-leading');
    const others = await Promise.all([1, 2].map((index) => electors.start('release', `release-${index}`)));
    await Promise.all(others.map((each) => each.untilFollowing(leader.identity)));
    await untilRenewed(namespace, 'release');
    await expect(leader.stop()).resolves.toBe(0);
    await next(others);
    const writes = (await writesTo('release')).filter(stored);
    const released = writes.findIndex(({ holder }) => holder === '');
    expect(writes[released]?.pod).toBe(leader.identity);
    expect(writes[released + 1]!.atMs - writes[released]!.atMs).toBeLessThan((leaseDurationMs * 2) / 3);
    await expectNoneRejected('release');
  });

  test('a leader that is restarted under its identity, in another pod, renews at once', async () => {
    const { leader } = await elect('restart', 2);
    await leader.kill();
    const again = await electors.start('restart', leader.identity);
    const [began, leads] = await Promise.all([again.until('started'), again.until('started-leading')]);
    expect(Date.parse(leads.at) - Date.parse(began.at)).toBeLessThan((leaseDurationMs * 2) / 3);
    await untilWritten('restart', 3);
    const writes = (await writesTo('restart')).filter(stored);
    expect(new Set(writes.map(({ holder }) => holder))).toEqual(new Set([leader.identity]));
    await expectNoneRejected('restart');
  });
});

test('a leader that hung past its lease steps down, and cannot release its successor’s lock', async () => {
  const releaseOnCancel = true;
  const elections = await Promise.all([
    elect('hang', 2, { releaseOnCancel }),
    elect('hang-and-stop', 2, { releaseOnCancel }),
  ]);
  for (const { leader } of elections) leader.pause();
  const successors = await Promise.all(elections.map(({ others }) => next(others)));
  const [woken, stopped] = elections.map(({ leader }) => leader);
  const wokenAtMs = Date.now();
  woken!.resume();
  // A frozen process handles the signal when it resumes, while it still believes that it leads.
  await Promise.all([stopped!.stop(), woken!.until('stopped-leading')]);
  // NB: a signal sent now could still arrive before the process checks whether it was stopped.
  await expect(woken!.untilEnd()).resolves.toBe(1);
  for (const [index, lock] of ['hang', 'hang-and-stop'].entries()) {
    await untilWritten(lock, 5);
    const writes = await writesTo(lock);
    const after = writes.filter(({ atMs }) => atMs >= wokenAtMs);
    const successor = successors[index]!;
    expect(after.filter(stored).map(({ holder }) => holder)).not.toContain('');
    expect(new Set(after.filter(stored).map(({ pod }) => pod))).toEqual(new Set([successor.identity]));
    expectUndisturbed(successor);
    // NB: this compares all writes, because a resumed process writes within a millisecond. It polls, because the audit log is
    // written after the response.
    const reported = (): readonly unknown[] =>
      lockwarden.rejections().flatMap(({ name, reason }) => (name === lock ? [reason] : []));
    await vi.waitFor(
      async () => {
        const failed = (await writesTo(lock)).filter((write) => !stored(write));
        // The API server repeats a rejected write with the newest version. If a renewal came meanwhile, it answers with a conflict.
        const releases = failed.filter(({ holder }) => holder === '');
        expect(reported().filter((reason) => reason !== 'ForeignRelease')).toEqual([]);
        expect(reported().length).toBeGreaterThanOrEqual(failed.filter(({ code }) => code === 403).length);
        expect(reported().length).toBeLessThanOrEqual(releases.length);
      },
      { timeout: 10_000, interval: 250 },
    );
  }
});

test.for([...identityForms.entries()].map(([index, [form, identityOf]]) => ({ index, form, identityOf })))(
  'a leader that has not noticed its successor cannot release the lock, with identities of the form $form',
  async ({ index, identityOf }) => {
    const lock = `late-${index}`;
    const untilStored = (count: number) =>
      expect.poll(async () => (await writesTo(lock)).filter(stored).length, { timeout: 20_000 }).toBe(count);
    const first = candidate(1, `${lock}-first`);
    const second = candidate(2, `${lock}-second`);
    // Neither writes again during the test. So the first still believes that it leads, as after a timeout.
    const slow = { leaseDurationMs: 600_000, renewDeadlineMs: 500_000, retryPeriodMs: 400_000 };
    const { kubeconfig } = await namespace.pod(first.pod.name, 'candidate');
    const options = { ...slow, binary: inject('elector'), kubeconfig, namespace: namespace.name, name: lock };
    const release = { releaseOnCancel: true, command: ['--blind-release'] };
    const old = new CandidateProcess({ ...options, ...release, identity: identityOf(first) });
    electors.all.push(old);
    await old.until('started-leading');
    await untilStored(2);
    // Its own pod frees the lock, which saves waiting for the lease.
    const own = clientFor(kubeconfig);
    const path = `/apis/coordination.k8s.io/v1/namespaces/${namespace.name}/leases/${lock}`;
    await mergePatch(own, path, { spec: { holderIdentity: '' } });
    own.close();
    const successor = await electors.start(lock, second.pod.name, { ...slow, identity: identityOf(second) });
    await successor.until('started-leading');
    await untilStored(5);

    await old.stop();
    await vi.waitFor(
      async () =>
        expect((await writesTo(lock)).at(-1)).toMatchObject({ pod: first.pod.name, holder: '', code: 403 }),
      { timeout: 10_000, interval: 250 },
    );
  },
);

test('renewals log nothing, and do not even reach lockwarden', async () => {
  const { leader } = await elect('renewals', 2, { retryPeriodMs: 100 });
  await untilWritten('renewals', 1);
  // Excludes the canary's attempts, which come every three seconds.
  const calls = async (): Promise<number> => {
    const { text } = await lockwarden.get('/metrics');
    const all = sumOf(text, 'lockwarden_admission_duration_seconds_count', {}) ?? 0;
    return all - (sumOf(text, 'lockwarden_canary_reviews_total', { outcome: 'Deny' }) ?? 0);
  };
  const callsBefore = await calls();
  const linesBefore = lockwarden.lines.length;
  await untilWritten('renewals', 20);
  expect(callsBefore).toBeGreaterThan(0);
  expect(await calls()).toBe(callsBefore);
  // The leaders of earlier tests were killed, and their locks are reported once they have been vacant for a while.
  const isEarlierLoss = ({ msg, lock }: Record<string, unknown>): boolean =>
    msg === 'lock lost its leader' && lock !== `lease/${namespace.name}/renewals`;
  expect(lockwarden.lines.slice(linesBefore).filter((line) => !isEarlierLoss(line))).toEqual([]);
  expectUndisturbed(leader);
});

describe('with lockwarden killed', () => {
  test('renewals and elections continue unaffected', async () => {
    const [steady, crashing] = await Promise.all([elect('steady', 3), elect('crashing', 2)]);
    await lockwarden.kill();
    const killedAtMs = Date.now();
    await crashing.leader.kill();
    await Promise.all([next(crashing.others), sleep(3 * leaseDurationMs)]);

    const since = await vi.waitUntil(
      async () => {
        const writes = (await writesTo('steady')).filter(({ atMs }) => atMs > killedAtMs);
        return writes.length > 20 && writes;
      },
      { timeout: 60_000, interval: 500 },
    );
    expect(since.filter((write) => !stored(write))).toEqual([]);
    expect(new Set(since.map(({ pod }) => pod))).toEqual(new Set([steady.leader.identity]));
    expectUndisturbed(steady.leader);

    const takeovers = await takeoversOf('crashing');
    expect(takeovers).toHaveLength(1);
    expect(takeovers[0]).toBeGreaterThan(earliestTakeoverMs);
    await expectNoneRejected('steady');
    await expectNoneRejected('crashing');
  });

  test('a new process takes over the leftover registration, and protects locks', async () => {
    const { leader } = await elect('again', 1, ordinary);
    lockwarden = startServe({ kubeconfig: controlPlane.kubeconfig });
    await untilGuarded();
    const { written } = await lockwarden.untilLine('webhook registered');
    expect(written).toEqual(
      expect.arrayContaining(['webhooks[0].clientConfig.url', 'webhooks[0].clientConfig.caBundle']),
    );
    expect(await steal('again')).toMatchObject({ status: 403 });
    await untilWritten('again', 3);
    expectUndisturbed(leader);
  });
});
