/** `lockwarden suspend`: stores a suspension, and checks that nothing refuses any more. */
import { randomBytes } from 'node:crypto';
import { createKubeClient, type KubeClient } from '../../api-server/client.ts';
import { isKind, KubeError, nullIf } from '../../api-server/errors.ts';
import { eventName, eventOf, eventsPath } from '../../api-server/event.ts';
import { loadKubeconfig } from '../../api-server/kubeconfig.ts';
import { ownName } from '../../api-server/own-user.ts';
import { namespaceOf } from '../../config.ts';
import { usageError } from '../../errors.ts';
import {
  describeSuspension,
  readSuspension,
  suspensionEvent,
  suspensionObject,
  suspensionPlace,
  suspensionRole,
  suspensionTextMax,
  type Suspension,
} from '../../judge/suspension.ts';
import { objectAt } from '../../locks/json.ts';
import { durationMs } from '../../policy/duration.ts';
import { printable } from '../../print/text.ts';
import { counted, instant } from '../../print/words.ts';
import { timeOf } from '../../inspect/cluster/installation.ts';
import { requireOwnNamespace } from '../../inspect/cluster/own-namespace.ts';
import { readPolicies } from '../../inspect/cluster/policies.ts';
import { exitFound, processIo, type Io } from '../io.ts';
import { deafObjects, refusalsIn } from '../../inspect/suspend/leftovers.ts';
import { chooseProbes, tryProbes, type ProbeResult } from '../../inspect/suspend/probes.ts';

export interface SuspendOptions {
  readonly kubeconfig?: string;
  readonly context?: string;
  /** lockwarden's own namespace. */
  readonly namespace: string;
  readonly reason: string;
  readonly for?: string;
}

/** LIMIT: the promised time. Replicas and the API servers' caches of RBAC usually follow within a tenth of it. */
const settleMs = 3_000;
const retryMs = 200;
/** LIMIT: a suspension for longer than a year is one without an end. */
const durationMaxMs = 365 * 86_400_000;
const lineMax = 1_024;

/** Resolves to the exit code: 0, or 3 if something still refuses or could not be checked. */
export async function suspend(options: SuspendOptions, io: Io = processIo()): Promise<number> {
  const namespace = namespaceOf(options.namespace);
  const reason = reasonOf(options.reason);
  const forMs = options.for === undefined ? null : lengthOf(options.for);
  const client = createKubeClient(loadKubeconfig({ file: options.kubeconfig, context: options.context }));
  const say = (line: string): unknown => io.stdout.write(`${printable(line, lineMax)}\n`);
  try {
    const [by, nowMs] = await Promise.all([
      ownName(client),
      timeOf(client),
      requireOwnNamespace(client, namespace),
    ]);
    const until = forMs === null ? null : instant(nowMs + forMs + 999);
    const suspension = await store(client, namespace, { by, reason, until });
    say(`lockwarden is ${describeSuspension(suspension)}`);
    const [problems, passed] = await check(client, namespace, io);
    await recordEvent(client, namespace, suspension, nowMs);
    for (const problem of problems) say(`But ${problem}`);
    if (problems.length === 0) say(`Nothing refuses any more: ${counted(passed, 'dry run')} passed.`);
    say('To end it: lockwarden resume');
    return problems.length === 0 ? 0 : exitFound;
  } finally {
    client.close();
  }
}

function reasonOf(text: string): string {
  const reason = text.trim();
  if (reason === '') throw usageError('--reason is empty: say why lockwarden is suspended');
  if (reason.length > suspensionTextMax)
    throw usageError(`--reason has more than ${suspensionTextMax} characters`);
  return reason;
}

function lengthOf(text: string): number {
  const ms = durationMs(text) ?? 0;
  if (ms >= 1_000 && ms <= durationMaxMs) return ms;
  throw usageError(
    `--for does not take \`${text}\`: give a duration between 1s and a year, such as 30m or 48h`,
  );
}

/** Creates the RoleBinding, or replaces the annotations of an earlier one. @throws KubeError */
async function store(
  client: KubeClient,
  namespace: string,
  terms: Omit<Suspension, 'since'>,
): Promise<Suspension> {
  const { collection, path } = suspensionPlace(namespace);
  const body = suspensionObject(namespace, terms);
  try {
    // The manifests have the Role, but an installation without them does not.
    const roles = suspensionPlace(namespace, 'roles').collection;
    await client
      .request({ method: 'POST', path: roles, body: suspensionRole })
      .catch(nullIf('already-exists'))
      .catch(nullIf('forbidden'));
    const created = await client
      .request({ method: 'POST', path: collection, body })
      .catch(nullIf('already-exists'));
    const stored = created ?? (await client.request({ method: 'PUT', path, body }));
    return readSuspension(objectAt(stored.body));
  } catch (error) {
    if (!isKind(error, 'not-found')) throw error;
    throw new KubeError(
      'not-found',
      `lockwarden is not suspended: ${error.message}; give its own namespace with -n`,
    );
  }
}

/** Resolves to the problems, and the number of dry runs that passed. A failed check is a problem too: the suspension is stored by now. */
async function check(client: KubeClient, namespace: string, io: Io): Promise<[readonly string[], number]> {
  const deadline = io.clock.monotonicMs() + settleMs;
  try {
    const { store: policies } = await readPolicies(client, null, namespace);
    const probes = await chooseProbes(client, policies, namespace);
    for (;;) {
      const isLast = io.clock.monotonicMs() >= deadline;
      const [results, deaf] = await Promise.all([tryProbes(client, probes), deafObjects(client, namespace)]);
      const refusals = refusalsIn(results);
      const passed = results.filter(({ outcome }) => outcome === 'passed').length;
      if (isLast || refusals.length + deaf.length === 0)
        return [[...refusals, ...deaf, ...unchecked(results)], passed];
      await io.sleep(retryMs);
    }
  } catch (error) {
    if (!(error instanceof KubeError)) throw error;
    return [[`its effect could not be checked: ${error.message}`], 0];
  }
}

function unchecked(results: readonly ProbeResult[]): readonly string[] {
  const isInconclusive = results.every(({ outcome }) => outcome === 'failed');
  return isInconclusive ? [`no dry run was possible: ${results[0]?.message ?? ''}`] : [];
}

/** Replicas record an Event too, but none may be running. It is only a record, so a failure is ignored. */
async function recordEvent(
  client: KubeClient,
  namespace: string,
  suspension: Suspension,
  atMs: number,
): Promise<void> {
  const content = suspensionEvent(namespace, suspension);
  const name = eventName(content, randomBytes(8).toString('hex'));
  const body = eventOf({ content, name, count: 1, firstMs: atMs, lastMs: atMs }, 'lockwarden-suspend');
  await client.request({ method: 'POST', path: eventsPath(content), body }).catch(() => undefined);
}
