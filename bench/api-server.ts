/**
 * Measures the time that lockwarden adds to a write through a real API server: `node bench/api-server.ts [--turns 1000] [--full-table]`.
 * Each operation is written in several ways, which take turns:
 *
 *   baseline             lockwarden runs in the cluster, but the namespace is excluded
 *   policy               a hand-written ValidatingAdmissionPolicy
 *   controller-runtime   a webhook that is called for every update, decodes both objects and allows the write
 *   conditional          the same webhook behind lockwarden's match conditions, for labelled Leases in the baseline's namespace
 *   lockwarden           webhook and stand-in, as installed, in a namespace that also has a ConfigMap lock
 *
 * All ways share one cluster, because two API servers differ by more than the measured effect. lockwarden reverts changes to its
 * registration, so the alternatives use the three namespaces that it excludes by default (src/policy/built-in.ts). There, the API server
 * checks only the namespace's name and converts no object for lockwarden.
 *
 * The last release is measured first, on the same API server.
 *
 * The API server's CPU time is not measured: its garbage collections and background work cannot be assigned to single writes.
 */
import '../test/support/cut-off.ts';
import { parseArgs } from 'node:util';

import { stampsMax } from '../src/core/lock.ts';
import { objectAt, type JsonObject } from '../src/general/json.ts';
import { startServe, untilInCharge, type ServeProcess } from '../test/integration/support/serve-process.ts';
import { ownNamespace } from '../test/integration/support/stand-in.ts';
import { Namespace, withRecord, type Plural } from '../test/support/kube-client/cluster.ts';
import { buildRelease, lastRelease } from '../test/support/releases.ts';
import { callCounts, conditionSeconds, type CallCounts } from './support/call-counts.ts';
import { installCrds, startPlane } from './support/control-plane.ts';
import { enforceByHand, untilEnforcedByHand } from './support/hand-written.ts';
import { startControllerRuntime, type Peer } from './support/peer.ts';
import { untilRejected } from './support/rejection.ts';
import { registerConditionalPeer, registerPeer, unregisterConditionalPeer } from './support/registration.ts';
import { printRow, writeResult } from './support/result.ts';
import { fillTable } from './support/teams.ts';
import { takeTurns } from './support/turns.ts';
import { configMapWrites, leaseRenewals, leaseTakeovers, recordOf, type Write } from './support/writes.ts';

const { values: flags } = parseArgs({
  options: { turns: { type: 'string', default: '1000' }, 'full-table': { type: 'boolean' } },
});

const namespaceOf = {
  baseline: 'longhorn-system',
  policy: 'kube-public',
  'controller-runtime': 'kube-node-lease',
  conditional: 'longhorn-system',
  lockwarden: 'bench',
} as const;

type Way = keyof typeof namespaceOf;

interface Operation {
  readonly name: string;
  readonly ways: readonly Way[];
  readonly start: (namespace: Namespace) => Promise<Write>;
  /** The fraction of `--turns` that this operation runs. */
  readonly share: number;
  /** Whether lockwarden's match conditions send the write to the webhook. */
  readonly isSent: boolean;
}

const leaseWays = ['baseline', 'policy', 'controller-runtime', 'conditional', 'lockwarden'] as const;

const operations: readonly Operation[] = [
  { name: 'renewal', ways: leaseWays, start: leaseRenewals, share: 1, isSent: false },
  { name: 'takeover', ways: leaseWays, start: leaseTakeovers, share: 1, isSent: true },
  // This comes last, so that its history in the API server and etcd does not slow down the others.
  {
    name: 'ConfigMap of 900 KiB',
    ways: leaseWays.filter((way) => way !== 'conditional'),
    start: (namespace) => configMapWrites(namespace, 900),
    share: 0.06,
    isSent: false,
  },
];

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

const plane = await startPlane();
const { client, kubeconfig } = plane;

async function prepareCluster(): Promise<void> {
  for (const name of [ownNamespace, namespaceOf.baseline, namespaceOf.lockwarden])
    await Namespace.create(client, name);
  await installCrds(client);
  if (flags['full-table'] === true) await fillTable(client);
  await enforceByHand(client, namespaceOf.policy);
  const lock = withRecord({}, JSON.stringify(recordOf('a', 15, 0)));
  await new Namespace(client, namespaceOf.lockwarden).post('configmaps', 'a-lock', lock);
}

/** Resolves once the API server has loaded the stand-in. */
async function untilStandInLoaded(): Promise<void> {
  // The stand-in rejects a flood of stamps even while it sleeps, and it runs before webhooks.
  const managedFields = Array.from({ length: 2 * stampsMax }, (_, index) => ({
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
  await untilRejected(new Namespace(client, namespaceOf.lockwarden), flood, 'EvidenceTampered, switch]');
}

/** @throws Error if a webhook was called more or less often than `writes` of the operation in each way must cause */
function verifyCalls(
  { name, isSent }: Operation,
  writes: number,
  before: CallCounts,
  after: CallCounts,
): void {
  const sent = isSent ? writes : 0;
  const expected: CallCounts = {
    peerCalls: writes,
    conditionalCalls: sent,
    lockwardenCalls: sent,
    lockwardenSkips: writes - sent,
    failedOpen: 0,
    violations: 0,
  };
  for (const key of Object.keys(expected) as (keyof CallCounts)[]) {
    const counted = after[key] - before[key];
    if (counted !== expected[key]) throw new Error(`${name}: ${key} is ${counted}, not ${expected[key]}`);
  }
}

async function startWays(operation: Operation): Promise<ReadonlyMap<Way, Write>> {
  const ways = new Map<Way, Write>();
  for (const way of operation.ways) {
    const Kind = way === 'conditional' ? LabelledNamespace : Namespace;
    ways.set(way, await operation.start(new Kind(client, namespaceOf[way])));
  }
  return ways;
}

/** Both versions write the same objects. */
const startedWays = new Map<Operation, Promise<ReadonlyMap<Way, Write>>>();

async function measure(operation: Operation, lockwarden: ServeProcess): Promise<object> {
  process.stdout.write(`${operation.name}\n`);
  const ways = await startedWays.getOrInsertComputed(operation, startWays);
  const turns = Math.ceil(Number(flags.turns) * operation.share);
  const warmUp = Math.ceil(turns / 10);
  const before = await callCounts(kubeconfig, lockwarden);
  const spent = await conditionSeconds(kubeconfig);
  const rows = await takeTurns(ways, { turns, warmUp });
  verifyCalls(operation, turns + warmUp, before, await callCounts(kubeconfig, lockwarden));
  const [openMs, closedMs] = (await conditionSeconds(kubeconfig)).map(
    (seconds, index) => (1_000 * (seconds - (spent[index] ?? NaN))) / (turns + warmUp),
  );
  return {
    operation: operation.name,
    turns,
    rows: rows.map(printRow),
    conditions: printRow({ openMs, closedMs }),
  };
}

/** Runs this checkout, or another `program`, and measures the operations. */
async function measureVersion(peer: Peer, chosen: readonly Operation[], program?: string): Promise<object[]> {
  await using lockwarden = startServe({ kubeconfig, ...(program !== undefined && { program }) });
  await untilInCharge(client);
  await registerConditionalPeer(client, peer, {
    namespace: namespaceOf.conditional,
    labels: conditionalLabels,
  });
  await untilStandInLoaded();
  const results: object[] = [];
  for (const operation of chosen) results.push(await measure(operation, lockwarden));
  await unregisterConditionalPeer(client);
  lockwarden.signal('SIGTERM');
  await lockwarden.exit;
  return results;
}

try {
  await using peer = await startControllerRuntime();
  await prepareCluster();
  await registerPeer(client, peer, {
    namespace: namespaceOf['controller-runtime'],
    resources: ['leases', 'configmaps'],
  });
  await untilEnforcedByHand(new Namespace(client, namespaceOf.policy));
  const onLeases = operations.filter(({ ways }) => ways === leaseWays);
  const release = await measureVersion(peer, onLeases, (await buildRelease(lastRelease)).program);
  const results = await measureVersion(peer, operations);
  await writeResult(flags['full-table'] === true ? 'api-server-full-table' : 'api-server', {
    operations: results,
    release,
  });
} finally {
  await plane.stop();
}
