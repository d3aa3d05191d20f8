/**
 * Measures the latency and CPU time that lockwarden adds to writes through the API server, compared with alternatives.
 *
 *   node bench/api-server.ts [--rounds 3] [--only TEXT]     about 4 minutes; `--only` selects operations by name
 *
 * The operations are renewals and takeovers of Leases, renewals of a ConfigMap lock, and small changes to ordinary ConfigMaps of 1, 100
 * and 900 KiB. Each is measured in several ways:
 *
 *   beside               the baseline: lockwarden runs in the cluster, but skips the namespace
 *   nothing              a second control plane without lockwarden, which shows the cost of its watches
 *   policy               a hand-written ValidatingAdmissionPolicy
 *   controller-runtime   a webhook that is called for every update, decodes both objects and allows it
 *   conditional          the same webhook behind lockwarden's match conditions, for labelled Leases in the baseline's namespace
 *   webhook              lockwarden without the dead man's switch, which skips namespaces with an Audit policy
 *   lockwarden           webhook and switch, as installed
 *   no locks             the same, in a namespace without ConfigMap locks
 *
 * `lockwarden serve` is a separate process, registered by URL because the embedded control plane has no Services. All ways except
 * `nothing` share one cluster, because two API servers differ by more than the measured effect. lockwarden reverts changes to its
 * registration, so the alternatives use the three namespaces that it skips by default (src/policy/built-in.ts). There, the API server
 * checks only the namespace's name and converts no object for lockwarden.
 */
import { parseArgs } from 'node:util';

import { stampEntriesMax } from '../src/core/lock.ts';
import { objectAt, type JsonObject } from '../src/core/locks/json.ts';
import type { ServeProcess } from '../test/integration/support/serve-process.ts';
import { microTime, Namespace, withRecord, type Plural } from '../test/unit/api-server/support/cluster.ts';
import { callsBetween, callCounts, type CallCounts } from './support/call-counts.ts';
import { median, quantile } from './support/statistics.ts';
import { enforceByHand, untilEnforcedByHand } from './support/hand-written.ts';
import { operations, type Operation, type WayName } from './support/operations.ts';
import { startControllerRuntime, type Peer } from './support/peer.ts';
import { installLockwarden, startMeteredPlane, type Plane } from './support/planes.ts';
import { untilRefused } from './support/refusal.ts';
import { registerConditionalPeer, registerPeer } from './support/registration.ts';
import { writeResult } from './support/result.ts';
import { takeTurns, type Measured, type Way } from './support/turns.ts';
import { recordOf } from './support/writes.ts';

const { values: flags } = parseArgs({
  options: { rounds: { type: 'string', default: '3' }, only: { type: 'string', default: '' } },
});
const rounds = Number(flags.rounds);
const chosen = operations.filter(({ name }) => name.includes(flags.only));

const namespaceOf: Readonly<Record<WayName, string>> = {
  nothing: 'bench-nothing',
  beside: 'longhorn-system',
  policy: 'kube-public',
  'controller-runtime': 'kube-node-lease',
  conditional: 'longhorn-system',
  webhook: 'bench-webhook',
  lockwarden: 'bench-lockwarden',
  'no locks': 'bench-no-locks',
};

const conditionalLabels = { 'bench.lockwarden.dev/conditional': 'true' };

/** Labels its objects and prefixes their names, because they share a namespace with the baseline. */
class LabelledNamespace extends Namespace {
  override object(plural: Plural, name: string, rest: JsonObject): JsonObject {
    const metadata = { ...objectAt(rest, 'metadata'), labels: conditionalLabels };
    return super.object(plural, `conditional-${name}`, { ...rest, metadata });
  }

  override path(plural: Plural, name: string): string {
    return super.path(plural, `conditional-${name}`);
  }
}

interface Testbed {
  readonly bare: Plane;
  readonly guarded: Plane;
  readonly lockwarden: ServeProcess;
  readonly peer: Peer;
}

interface Row {
  readonly way: WayName;
  readonly medianMs: number;
  readonly p99Ms: number;
  /** CPU time for each write, by process. */
  readonly cpuMs: Readonly<Record<string, number>>;
  readonly samples: number;
}

/** Creates the namespaces before anything watches them, and installs lockwarden and the alternatives. */
async function prepare({ bare, guarded, peer }: Omit<Testbed, 'lockwarden'>): Promise<ServeProcess> {
  await Namespace.create(bare.client, namespaceOf.nothing);
  const { client } = guarded;
  for (const way of ['beside', 'webhook', 'lockwarden', 'no locks'] as const)
    await Namespace.create(client, namespaceOf[way]);
  const called = {
    namespace: namespaceOf['controller-runtime'],
    resources: ['leases', 'configmaps'],
  } as const;
  await registerPeer(client, peer, called);
  await enforceByHand(client, namespaceOf.policy);
  const record = { holderIdentity: 'a', leaseDurationSeconds: 15, renewTime: microTime() };
  const lock = withRecord({}, JSON.stringify(record));
  await new Namespace(client, namespaceOf.lockwarden).post('configmaps', 'a-lock', lock);
  const lockwarden = await installLockwarden(guarded, namespaceOf.webhook);
  const conditional = { namespace: namespaceOf.conditional, labels: conditionalLabels };
  await registerConditionalPeer(client, peer, conditional);
  await untilEnforcedByHand(new Namespace(client, namespaceOf.policy));
  // The switch refuses a flood of stamps even while it sleeps, and it runs before webhooks.
  const managedFields = Array.from({ length: 2 * stampEntriesMax }, (_, index) => ({
    manager: `manager-${index}`,
    operation: 'Apply',
    apiVersion: 'coordination.k8s.io/v1',
    fieldsType: 'FieldsV1',
    fieldsV1: { 'f:spec': { 'f:holderIdentity': {} } },
  }));
  const flood = {
    plural: 'leases',
    held: { spec: recordOf('a', 3_600, 0) },
    patch: { metadata: { managedFields } },
  } as const;
  await untilRefused(new Namespace(client, namespaceOf.lockwarden), flood, 'EvidenceTampered, switch]');
  return lockwarden;
}

async function waysOf(operation: Operation, testbed: Testbed): Promise<ReadonlyMap<WayName, Way>> {
  const { bare, guarded, lockwarden, peer } = testbed;
  const ways = new Map<WayName, Way>();
  for (const way of operation.ways) {
    const plane = way === 'nothing' ? bare : guarded;
    const Kind = way === 'conditional' ? LabelledNamespace : Namespace;
    const write = await operation.start(new Kind(plane.client, namespaceOf[way]));
    const processes = {
      'API server': plane.pid,
      ...(way === 'nothing' ? {} : { lockwarden: lockwarden.pid }),
      ...(way === 'controller-runtime' || way === 'conditional' ? { 'controller-runtime': peer.pid } : {}),
    };
    ways.set(way, { write, processes });
  }
  return ways;
}

/** Reports webhooks that were called more or less often than expected. */
function faultsOf(
  operation: Operation,
  writes: (way: WayName) => number,
  asked: CallCounts,
): readonly string[] {
  const expected: Partial<CallCounts> = { ...operation.expectedCalls(writes), failedOpen: 0, notPlain: 0 };
  const counted = new Map<string, number>(Object.entries(asked));
  return Object.entries(expected)
    .filter(([what, count]) => counted.get(what) !== count)
    .map(
      ([what, count]) =>
        `${operation.name}: \`${what}\` has to be ${count}, and is ${String(counted.get(what))}`,
    );
}

interface Outcome {
  readonly rows: readonly Row[];
  readonly asked: CallCounts;
  readonly faults: readonly string[];
}

async function measure(operation: Operation, testbed: Testbed): Promise<Outcome> {
  const ways = await waysOf(operation, testbed);
  const before = await callCounts(testbed.guarded, testbed.lockwarden);
  const measured = await takeTurns(ways, {
    rounds: Math.ceil(rounds * operation.share),
    perRound: operation.perRound,
    warmUp: 1,
    settleMs: operation.settleMs,
  });
  const asked = callsBetween(before, await callCounts(testbed.guarded, testbed.lockwarden));
  const faults = faultsOf(operation, (way) => measured.get(way)?.writes ?? 0, asked);
  return { rows: [...measured].map(([way, each]) => rowOf(way, each)), asked, faults };
}

function rowOf(way: WayName, { tookMs, cpuMs }: Measured): Row {
  return { way, medianMs: median(tookMs), p99Ms: quantile(tookMs, 0.99), cpuMs, samples: tookMs.length };
}

const totalCpuMs = ({ cpuMs }: Row): number => Object.values(cpuMs).reduce((sum, each) => sum + each, 0);

const measures = {
  time: ({ medianMs }: Row) => medianMs,
  'CPU of the API server': ({ cpuMs }: Row) => cpuMs['API server'] ?? NaN,
  'CPU of all': totalCpuMs,
};

/** The milliseconds that each way adds to the baseline, by measure. */
function addedIn(rows: readonly Row[]): Readonly<Record<string, Readonly<Record<string, number>>>> {
  const beside = rows.find(({ way }) => way === 'beside');
  if (beside === undefined) throw new Error('the baseline is missing');
  return Object.fromEntries(
    Object.entries(measures).map(([measure, of]) => [
      measure,
      Object.fromEntries(rows.filter((row) => row !== beside).map((row) => [row.way, of(row) - of(beside)])),
    ]),
  );
}

function print({ name, target }: Operation, rows: readonly Row[], asked: CallCounts): void {
  const line = (text: string): unknown => process.stdout.write(`${text}\n`);
  line(name);
  for (const { way, medianMs, p99Ms, cpuMs } of rows) {
    const cpu = Object.entries(cpuMs).map(([process, ms]) => `${process} ${ms.toFixed(3)}`);
    line(
      `  ${way.padEnd(18)} median ${medianMs.toFixed(3)} ms, p99 ${p99Ms.toFixed(2)} ms, CPU ms: ${cpu.join(', ')}`,
    );
  }
  for (const [measure, added] of Object.entries(addedIn(rows))) {
    const ofPeer = added['controller-runtime'] ?? NaN;
    const others = Object.entries(added).filter(([way]) => way !== 'nothing' && way !== 'controller-runtime');
    const parts = others.map(
      ([way, ms]) => `${way} ${ms.toFixed(3)} (${((100 * ms) / ofPeer).toFixed(0)} %)`,
    );
    const aim = target === null || measure !== 'time' ? '' : `; target for lockwarden: ${100 * target} %`;
    line(`  ${measure} added, ms: controller-runtime ${ofPeer.toFixed(3)}; ${parts.join(', ')}${aim}`);
  }
  line(
    `  calls: controller-runtime ${asked.peer}, behind conditions ${asked.conditional}, lockwarden ${asked.leases + asked.records}; passed by match conditions ${asked.leasesPassed + asked.recordsPassed}; shared facts ${asked.told}`,
  );
}

const bare = await startMeteredPlane();
const guarded = await startMeteredPlane();
const peer = await startControllerRuntime();
let lockwarden: ServeProcess | null = null;
try {
  lockwarden = await prepare({ bare, guarded, peer });
  const results: object[] = [];
  const allFaults: string[] = [];
  for (const operation of chosen) {
    const { rows, asked, faults } = await measure(operation, { bare, guarded, lockwarden, peer });
    allFaults.push(...faults);
    print(operation, rows, asked);
    const { name, target } = operation;
    results.push({ operation: name, target, rows, addedMs: addedIn(rows), asked });
  }
  if (allFaults.length > 0)
    throw new Error(`the webhooks were not called as expected:\n${allFaults.join('\n')}`);
  await writeResult('api-server', { rounds, operations: results });
} finally {
  await lockwarden?.kill();
  await peer.stop();
  for (const plane of [bare, guarded]) await plane.stop();
}
