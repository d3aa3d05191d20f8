/** The `api-server` part of bench/stress.ts. */
import { setTimeout as sleep } from 'node:timers/promises';

import { createKubeClient, type KubeClient } from '../../src/api-server/client.ts';
import { loadKubeconfig } from '../../src/api-server/login/kubeconfig.ts';
import type { ControlPlane } from '../../src/commands/sandbox/control-plane.ts';
import { startServe, untilCalled } from '../../test/integration/support/serve-process.ts';
import { ownNamespace } from '../../test/integration/support/switch.ts';
import { Namespace, withSpec } from '../../test/unit/api-server/support/cluster.ts';
import { createTestNamespace, type TestNamespace } from '../../test/support/identities.ts';
import { startPlane } from './control-plane.ts';
import { median, quantile } from './statistics.ts';
import { pace, Renewals, Takeovers } from './well-behaved-clients.ts';
import { describeLatencies, clientLatencies } from './client-latencies.ts';
import { enforceIn } from './policy.ts';
import { apiServerAt, cpuSecondsOf } from './processes.ts';
import { productionFlags, productionVariables } from './production.ts';
import { measureLatencies, type Expected, type Load } from './vegeta.ts';
import { recordOf } from './writes.ts';

export interface ApiStress {
  readonly rounds: number;
  readonly seconds: number;
  /** A rate of refusals per second that the API server handles easily on this machine. */
  readonly rate: number;
}

/** The component that refuses the attacker's writes, and the expected answer. */
const refusals = {
  lockwarden: { thief: 'thief', expected: { status: 403, text: 'lockwarden' } },
  'a policy': { thief: 'refused-by-policy', expected: { status: 422, text: 'ValidatingAdmissionPolicy' } },
} as const satisfies Readonly<Record<string, { readonly thief: string; readonly expected: Expected }>>;
type Refuser = keyof typeof refusals;

interface Condition {
  /** null: there is no attacker. */
  readonly refuser: Refuser | null;
  /** null: as fast as it is refused. */
  readonly rate: number | null;
}

interface Phase extends Condition {
  readonly renewals: readonly number[];
  readonly takeovers: readonly number[];
  readonly refusedPerSecond: number;
  readonly refusedP99Ms: number;
  /** The API server's CPU use, in cores. */
  readonly cpu: number;
}

/** LIMIT: like a looping client with a few goroutines. More requests would only queue in the API server. */
const attackerConnections = 8;
/** LIMIT: longer than any bench takes. */
const heldSeconds = 3_600;
const leadMs = 500;

/** Tries to steal a lock that stays held. */
class Attacker {
  readonly #plane: ControlPlane;
  readonly #token: string;
  readonly #victim: Namespace;

  constructor(plane: ControlPlane, token: string, victim: Namespace) {
    this.#plane = plane;
    this.#token = token;
    this.#victim = victim;
  }

  async prepare(): Promise<void> {
    await this.#victim.post('leases', 'held', { spec: recordOf('owner', heldSeconds, 0) });
  }

  async load(refuser: Refuser, { seconds, rate }: Pick<Load, 'seconds' | 'rate'>): Promise<Load> {
    const { thief, expected } = refusals[refuser];
    const stolen = withSpec(await this.#victim.get('leases', 'held'), recordOf(thief, heldSeconds, 1));
    const url = `${this.#plane.server}${this.#victim.path('leases', 'held')}`;
    const headers = { Authorization: `Bearer ${this.#token}` };
    return {
      targets: [{ method: 'PUT', url, body: JSON.stringify(stolen), headers }],
      caPem: this.#plane.authority,
      connections: attackerConnections,
      seconds,
      rate,
      expected,
    };
  }
}

/** An admission policy that refuses one holder. It shows the cost of a refusal without a webhook. */
async function refuseByPolicy(client: KubeClient, namespace: string): Promise<void> {
  const rule = { apiGroups: ['coordination.k8s.io'], apiVersions: ['v1'], resources: ['leases'] };
  const expression = `object.spec.?holderIdentity.orValue('') != '${refusals['a policy'].thief}'`;
  await enforceIn(client, namespace, 'bench-refuses', {
    failurePolicy: 'Fail',
    matchConstraints: { resourceRules: [{ ...rule, operations: ['UPDATE'] }] },
    validations: [{ expression, message: 'this holder is refused' }],
  });
  // An API server loads admission policies within a second.
  await sleep(2_000);
}

export async function stressApiServer(stress: ApiStress): Promise<object> {
  const plane = await startPlane();
  try {
    const admin = plane.client;
    await Namespace.create(admin, ownNamespace);
    // `startServe` builds the command line, so the Node flags go through the environment.
    const env = { ...productionVariables(), NODE_OPTIONS: productionFlags().join(' ') };
    await using serve = startServe({ kubeconfig: plane.kubeconfig, env });
    await serve.untilReady();
    await untilCalled(admin);
    const team = await createTestNamespace(plane.kubeconfig, 'stress');
    await refuseByPolicy(admin, team.name);
    const phases = await measure(plane, team, stress);
    return report(phases);
  } finally {
    await plane.stop();
  }
}

async function measure(plane: ControlPlane, team: TestNamespace, stress: ApiStress): Promise<Phase[]> {
  for (const name of ['others', 'attacker']) await team.serviceAccount(name);
  const others = await team.unbound('others');
  const client = createKubeClient(loadKubeconfig({ file: others.kubeconfig }));
  const namespace = new Namespace(client, team.name);
  const [renewals, takeovers] = [new Renewals(namespace), new Takeovers(namespace)];
  const attacker = new Attacker(plane, (await team.unbound('attacker')).token, namespace);
  await attacker.prepare();
  await renewals.begin();
  await takeovers.begin();
  // Wait until the Leases for takeovers have expired.
  await sleep(3_000);
  const apiServer = await apiServerAt(plane.server);

  const phase = async ({ refuser, rate }: Condition, seconds: number): Promise<Phase> => {
    const backgroundSeconds = seconds + (2 * leadMs) / 1_000;
    const load = refuser === null ? null : await attacker.load(refuser, { seconds: backgroundSeconds, rate });
    const backgroundRun = load === null ? null : measureLatencies(load);
    backgroundRun?.catch(() => undefined);
    await sleep(leadMs);
    const before = await cpuSecondsOf(apiServer);
    const [renewed, taken] = await Promise.all([pace(renewals, seconds), pace(takeovers, seconds)]);
    const cpu = ((await cpuSecondsOf(apiServer)) - before) / seconds;
    const refused = (await backgroundRun) ?? [];
    return {
      refuser,
      rate,
      renewals: renewed,
      takeovers: taken,
      cpu,
      refusedPerSecond: refused.length / backgroundSeconds,
      refusedP99Ms: quantile(refused, 0.99),
    };
  };

  const conditions: readonly Condition[] = [stress.rate, null].flatMap((rate) => [
    { refuser: null, rate: null },
    { refuser: 'lockwarden', rate },
    { refuser: 'a policy', rate },
  ]);
  for (const condition of conditions) await phase(condition, 1);
  const phases: Phase[] = [];
  for (let round = 0; round < stress.rounds; round += 1) {
    const order = round % 2 === 0 ? conditions : conditions.toReversed();
    for (const condition of order) phases.push(await phase(condition, stress.seconds));
  }
  client.close();
  return phases;
}

function report(phases: readonly Phase[]): object {
  const same = (one: Condition, other: Condition): boolean =>
    one.refuser === other.refuser && one.rate === other.rate;
  const kinds = phases.filter((phase, index) => phases.findIndex((each) => same(each, phase)) === index);
  const rows = kinds.map(({ refuser, rate }) => {
    const of = phases.filter((phase) => same(phase, { refuser, rate }));
    return {
      refuser,
      rate,
      ...clientLatencies(of),
      refusedPerSecond: median(of.map((phase) => phase.refusedPerSecond)),
      refusedP99Ms: median(of.map((phase) => phase.refusedP99Ms)),
      cpu: median(of.map((phase) => phase.cpu)),
    };
  });
  const baseline = rows.find(({ refuser }) => refuser === null);
  for (const row of rows) {
    const who = row.refuser === null ? 'no attacker' : `refused by ${row.refuser}`;
    process.stdout.write(
      `${who.padEnd(21)} ${row.refusedPerSecond.toFixed(0).padStart(4)}/s; ${describeLatencies(row, baseline ?? row)}; CPU of the API server ${row.cpu.toFixed(2)}\n`,
    );
  }
  return { rows };
}
