/**
 * A rejected takeover by client-go appears as the same record in every output. Ten thousand rejections fill neither the log nor the
 * memory, and do not disturb elections.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import { listAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { holderChangedLogMessage, writeRejectedLogMessage } from '../../src/webhook/log/record.ts';
import { rejectionRecordSchema, type RejectionRecord } from '../../src/webhook/log/record-schema.ts';
import { violationEvent } from '../../src/webhook/log/rejection-event.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { freePorts } from '../../src/sandbox/free-port.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';
import { createCandidate } from './support/candidate.ts';
import { startCluster } from './support/cluster.ts';
import { collectedHeapMiB, inspectable } from './support/heap.ts';
import { ElectorGroup } from './support/pod-elector.ts';
import { issueToken, publishedBundle, readApi } from './extras/read-api/reader.ts';
import {
  onAnyPort,
  runLockwarden,
  startServe,
  untilInCharge,
  type LogLine,
  type ServeProcess,
} from './support/serve-process.ts';

/** LIMIT: what takes seconds on an idle machine takes ten times that on one that runs everything else too. */
const patience = { timeout: 60_000, interval: 250 };

let controlPlane: ControlPlane;
let client: KubeClient;
let namespace: TestNamespace;
let lockwarden: ServeProcess;
let inspectPort: number;
let folder: string;
let electors: ElectorGroup;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-records-'));
  ({ controlPlane, client } = await startCluster());
  namespace = await createTestNamespace(controlPlane.kubeconfig, 'records');
  electors = new ElectorGroup(namespace);
  await namespace.serviceAccount('candidate');
  const rule = { apiGroups: ['review.lockwarden.dev'], resources: ['rejections'], verbs: ['list'] };
  await namespace.serviceAccount('reader', [rule]);
  [inspectPort = 0] = await freePorts(1);
  lockwarden = startServe({
    kubeconfig: controlPlane.kubeconfig,
    args: [...onAnyPort, '--read-port=0'],
    env: { NODE_OPTIONS: inspectable(inspectPort).join(' ') },
  });
  await untilInCharge(client);
});

afterEach(() => electors.killAll());

afterAll(async () => {
  await lockwarden.kill();
  client.close();
  await controlPlane.stop();
  await rm(folder, { recursive: true });
});

/** The namespace's rejections according to the read API. */
async function rejectionsFromApi(): Promise<readonly unknown[]> {
  const { readPort } = await lockwarden.untilLine('read API listening');
  const audiences = ['lockwarden-review'];
  const token = await issueToken(client, { namespace: namespace.name, name: 'reader', audiences });
  const api = { port: Number(readPort), ca: await publishedBundle(client) };
  const { body } = await readApi(api, `/apis/review/v1/rejections?namespace=${namespace.name}`, token);
  return listAt(body, 'items');
}

/** Extracts the record from a log line, and validates it against its schema. */
function recordIn({ level, time, msg, lockNamespace, lockName, ...record }: LogLine): RejectionRecord {
  expect(record).toMatchObject({ namespace: lockNamespace, name: lockName });
  expect([level, msg]).toEqual(['warn', writeRejectedLogMessage]);
  expect(Date.parse(time)).not.toBeNaN();
  return rejectionRecordSchema.parse(record);
}

const recordsOf = (lock: string): readonly RejectionRecord[] =>
  lockwarden
    .rejections()
    .filter(({ name }) => name === lock)
    .map(recordIn);

/** Lists the Events of a lock with the query of `kubectl describe`. */
async function eventsOn({
  lockKind,
  namespace: inNamespace,
  name,
  lockUid,
}: RejectionRecord): Promise<readonly JsonObject[]> {
  const about = { kind: lockKind, namespace: inNamespace, name, uid: lockUid };
  const fieldSelector = Object.entries(about)
    .map(([field, value]) => `involvedObject.${field}=${value}`)
    .join(',');
  const { body } = await client.request({
    method: 'GET',
    path: `/api/v1/namespaces/${inNamespace}/events`,
    query: { fieldSelector },
  });
  return listAt(body, 'items') as readonly JsonObject[];
}

/** Rejected decisions about Leases, as the metrics count them. */
const countRejections = async (): Promise<number> =>
  (await lockwarden.metric('lockwarden_admission_decisions_total', {
    kind: 'Lease',
    outcome: 'Deny',
    reason: 'PrematureTakeover',
    enforcement: 'Deny',
  })) ?? 0;

test('a takeover that client-go attempts is one record in the log, on the lock, in the read API, in reports and in metrics', async () => {
  const holder = 'holder-0';
  const impatient = 'impatient-0';
  const before = await countRejections();
  const leader = await electors.start('orders', holder, {
    leaseDurationMs: 15_000,
    renewDeadlineMs: 10_000,
    retryPeriodMs: 3_000,
  });
  await leader.until('started-leading');
  const rival = await electors.start('orders', impatient, { command: ['--impatience=1s'] });
  await rival.until('error', ({ error }) => error?.includes('PrematureTakeover') === true);
  const line = await lockwarden.untilLine(writeRejectedLogMessage, ({ name }) => name === 'orders');
  // The rival keeps trying, and its rejections are grouped.
  await vi.waitFor(() => expect(recordsOf('orders').length).toBeGreaterThan(1), patience);
  await rival.stop();
  const first = recordIn(line);
  expect(first).toMatchObject({
    lockKind: 'Lease',
    namespace: namespace.name,
    name: 'orders',
    enforcement: 'Deny',
    rule: 'U15',
    reason: 'PrematureTakeover',
    holder,
    wouldBeHolder: impatient,
    pod: impatient,
    evidence: 'observed',
    leaseDurationMs: 15_000,
    count: 1,
    dryRun: false,
    transition: 'takeover',
  });

  const [event] = await vi.waitFor(async () => {
    const events = await eventsOn(first);
    expect(events).toHaveLength(1);
    return events;
  }, patience);
  const { reason, action, note, type } = violationEvent(first);
  expect(event).toMatchObject({ reason, action, type, message: note, reportingInstance: first.instance });
  expect(note).toContain(first.reviewUid);

  const rejected = rival.events.filter(({ error }) => error?.includes('PrematureTakeover') === true).length;
  expect(rejected).toBeGreaterThan(5);
  const counted = (await countRejections()) - before;
  // A rejection reaches the rival as a conflict if a renewal came during its review. And the rival may have been stopped before its last answer.
  const conflicts = rival.events.filter(({ error }) => error?.includes('has been modified') === true).length;
  expect(counted).toBeGreaterThanOrEqual(rejected);
  expect(counted).toBeLessThanOrEqual(rejected + conflicts + 1);

  // Repeats are logged late. One that came after this copy of the log would be missing from the report.
  const logged = (): number => recordsOf('orders').reduce((sum, { count }) => sum + count, 0);
  await vi.waitFor(async () => expect(logged()).toBe((await countRejections()) - before), patience);
  const log = join(folder, 'replica.log');
  await writeFile(log, lockwarden.output);
  const { stdout } = await runLockwarden([
    'review',
    log,
    '-n',
    namespace.name,
    '--lock',
    'lease/orders',
    '-o',
    'json',
  ]);
  const { rejections } = JSON.parse(stdout) as { rejections: RejectionRecord[] };
  expect(rejections).toEqual([{ ...first, count: logged(), lastSeen: recordsOf('orders').at(-1)?.lastSeen }]);
  expect(await rejectionsFromApi()).toEqual(rejections);

  // And the holder never noticed.
  expect(leader.events.filter(({ event: what }) => what === 'error' || what === 'stopped-leading')).toEqual(
    [],
  );
});

test('a change of holder is logged with the evidence that allowed it', async () => {
  const alice = await createCandidate(namespace, 'candidate', 'alice');
  const bob = await createCandidate(namespace, 'candidate', 'bob');
  expect(await alice.create('handed', 1)).toBeNull();
  await vi.waitFor(async () => expect(await bob.take('handed')).toBeNull(), patience);
  await lockwarden.untilLine(holderChangedLogMessage, ({ newHolder }) => newHolder === 'bob');
  const changes = lockwarden.lines.filter(
    ({ msg, name }) => msg === holderChangedLogMessage && name === 'handed',
  );
  expect(changes).toMatchObject([
    { holder: null, newHolder: 'alice', transition: 'create-held', requester: alice.user, pod: 'alice' },
    {
      holder: 'alice',
      newHolder: 'bob',
      transition: 'takeover',
      evidence: 'observed',
      leaseDurationMs: 1_000,
      leaseTransitions: 1,
    },
  ]);
  expect(changes[1]?.['elapsedMinMs']).toBeGreaterThanOrEqual(0);
  for (const each of [alice, bob]) each.close();
});

/** Each rejection has its own identity. There are as many writers as an API server serves at once. */
const storm = { rejections: 10_000, locks: 1_000, writers: 8 };

test(
  'ten thousand rejections keep memory flat and the log short, and do not disturb renewals',
  // LIMIT: the rejections take two minutes of CPU time, most of it in the API server, and two other suites run meanwhile.
  { tags: 'trial', timeout: 600_000 },
  async () => {
    const leader = await electors.start('steady', 'steady-0', {
      leaseDurationMs: 15_000,
      renewDeadlineMs: 10_000,
      retryPeriodMs: 1_000,
    });
    await leader.until('started-leading');
    const alice = await createCandidate(namespace, 'candidate', 'storm-holder');
    const rogue = await createCandidate(namespace, 'candidate', 'storm-rogue');
    const name = (index: number): string => `storm-${index % storm.locks}`;
    await inParallel(storm.locks, async (index) => expect(await alice.create(name(index), 3_600)).toBeNull());
    const rejectedBefore = await countRejections();
    const linesBefore = lockwarden.lines.length;
    const beganAt = performance.now();
    const memory = new MemorySamples();
    const half = storm.rejections / 2;
    for (const begin of [0, half]) {
      await inParallel(half, async (nth) => {
        const index = begin + nth;
        const failure = await rogue.take(name(index), `rogue-${index}`);
        expect(failure).toMatchObject({ status: 403 });
        if (index % 200 === 199) await memory.take();
      });
      await memory.collect();
    }
    const tookMs = performance.now() - beganAt;
    const lines = lockwarden.lines.length - linesBefore;
    const dropped =
      (await lockwarden.metric('lockwarden_reviews_dropped_total', { record: 'violation' })) ?? 0;
    console.log(
      `${storm.rejections} rejections in ${(tookMs / 1_000).toFixed(1)} s; ${memory.describe()}; ` +
        `${lines} lines, ${dropped} dropped`,
    );
    expect((await countRejections()) - rejectedBefore).toBe(storm.rejections);
    // Resident memory includes garbage, which is not collected while there is room. The limit in the manifests is 512 MiB.
    expect(memory.resident).toHaveLength(50);
    expect(Math.max(...memory.resident)).toBeLessThan(400);
    const [afterHalf = 0, afterAll = Infinity] = memory.collected;
    // About 400 bytes for each rejection of the second half.
    expect(afterAll - afterHalf).toBeLessThan(2);
    // The initial burst, plus ten lines a second.
    expect(lines).toBeLessThan(700 + (tookMs / 1_000) * 12);
    expect(dropped).toBeGreaterThan(1_000);
    const [first] = recordsOf(name(0));
    const events = await eventsOn(first!);
    expect(events.length).toBeGreaterThan(0);
    expect(new Set(events.map((event) => textAt(event, 'reason')))).toEqual(new Set(['PrematureTakeover']));
    expect(leader.events.filter(({ event }) => event === 'error' || event === 'stopped-leading')).toEqual([]);
    for (const each of [alice, rogue]) each.close();
  },
);

/** The memory of the process, in MiB. */
class MemorySamples {
  readonly resident: number[] = [];
  /** The used heap after garbage collection. */
  readonly collected: number[] = [];

  async take(): Promise<void> {
    this.resident.push(((await lockwarden.metric('process_resident_memory_bytes')) ?? 0) / 2 ** 20);
  }

  async collect(): Promise<void> {
    this.collected.push(await collectedHeapMiB(lockwarden.pid, inspectPort));
  }

  describe(): string {
    const resident = this.resident.filter((_, index) => index % 5 === 4).map((mib) => mib.toFixed(0));
    const collected = this.collected.map((mib) => mib.toFixed(1));
    return `resident in MiB: ${resident.join(' ')}; heap without garbage: ${collected.join(', then ')}`;
  }
}

async function inParallel(count: number, act: (index: number) => Promise<void>): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) {
      next += 1;
      await act(next - 1);
    }
  };
  await Promise.all(Array.from({ length: storm.writers }, work));
}
