/** Carries out the plan of `uninstall`. It waits only after the last step, because a fence rejects writes for as long as it exists. */
import type { KubeClient } from '../../kube-client/client.ts';
import { KubeError, nullOnErrorKind } from '../../kube-client/errors.ts';
import type { ObjectLocation } from '../../kube-client/paths.ts';
import { get, patch, remove } from '../../kube-client/requests.ts';
import { namespaces, pods } from '../../kube-client/resources.ts';
import { countWithNoun } from '../../text/print/words.ts';
import type { CommandIo } from '../cli/io.ts';
import { waitUntil } from '../cli/wait.ts';
import { correctStatuses } from './conditions.ts';
import { describeFound, findStep, type FoundObject } from './find.ts';
import { stopReplica, uninstallingLabel } from './locate.ts';
import type { PlannedNamespace, UninstallPlan } from './plan.ts';
import { someOf } from './words.ts';

interface Removal extends Pick<CommandIo, 'clock' | 'sleep' | 'stderr'> {
  readonly client: KubeClient;
  readonly say: (line: string) => void;
}

/**
 * LIMIT: a replica stops only once the API servers have closed their connections, which they do after a call, or else after 90 s. No call
 * comes after the first step, so there is nothing to wait for.
 */
const podGraceSeconds = 1;
/** LIMIT: API servers notice within about a second that an admission rule or a permission is gone. */
const settleMs = 1_000;
const attemptsMax = 10;
/** LIMIT: a pod that was already stopping may take 110 s. */
const timeoutMs = 180_000;

/**
 * Deletes the plan's objects, and waits. Resolves to null once all are gone, or else to sentences that say what is left.
 * @throws KubeError
 */
export async function removeAll(removal: Removal, plan: UninstallPlan): Promise<string | null> {
  const { client, say } = removal;
  for (const { name } of plan.namespaces) await label(client, name, [uninstallingLabel], 'true');
  const deleted = plan.namespaces.filter(({ keptBecause }) => keptBecause === null);
  const steps = stepsThatApply(plan, deleted);
  for (const [index, { title, places }] of steps.entries()) {
    for (const place of places) await removeObject(removal, place);
    say(`${index + 1}/${steps.length} ${title}: ${countWithNoun(places.length, 'object')}`);
  }
  const left = await untilGone(removal, plan, deleted);
  // This comes after the wait, when no replica can write the conditions back.
  await correctStatuses(client);
  if (left !== null) return left;
  for (const { name, keptBecause, labels } of plan.namespaces)
    if (keptBecause !== null) await label(client, name, [...labels, uninstallingLabel], null);
  return null;
}

/** The steps that have something to delete, each with the places of its objects. */
function stepsThatApply({ steps }: UninstallPlan, deleted: readonly PlannedNamespace[]) {
  const ofNamespaces = deleted.map(({ name }) => ({ ...namespaces, name }));
  return steps
    .map(({ title, objects, isInNamespace }) => ({
      title,
      places: isInNamespace ? [...objects, ...ofNamespaces] : objects,
    }))
    .filter(({ places }) => places.length > 0);
}

async function label(client: KubeClient, name: string, keys: readonly string[], value: string | null) {
  const labels = Object.fromEntries(keys.map((key) => [key, value]));
  await patch(client, { ...namespaces, name }, { metadata: { labels } }).catch(nullOnErrorKind('not-found'));
}

/** Deletes one object, with retries: lockwarden protects its own Leases until the API server has noticed the first two steps. */
async function removeObject({ client, sleep }: Removal, place: ObjectLocation<unknown>): Promise<void> {
  const body = place.plural === pods.plural ? { gracePeriodSeconds: podGraceSeconds } : {};
  for (let attempt = 1; ; attempt += 1) {
    try {
      await remove(client, place, { body }).catch(nullOnErrorKind('not-found'));
      return;
    } catch (error) {
      if (!(error instanceof KubeError) || error.missing !== null || attempt === attemptsMax) throw error;
      await sleep(settleMs);
    }
  }
}

/** Waits until all is gone, and deletes what replicas have created since the plan was read. Resolves to null, or to what is left. */
async function untilGone(
  removal: Removal,
  plan: UninstallPlan,
  deleted: readonly PlannedNamespace[],
): Promise<string | null> {
  const { client, sleep } = removal;
  const names = plan.namespaces.map(({ name }) => name);
  const swept = new Set<string>();
  let recreated: FoundObject | undefined;
  const check = async (): Promise<string | null> => {
    const left = (await Promise.all(plan.steps.map((step) => findStep(client, step, names)))).flat();
    const present = left.filter(({ metadata }) => !metadata.deletionTimestamp);
    // Replicas in the cluster have lost their permissions, so what comes back after a sweep is not from them.
    const keyOf = (each: FoundObject): string => `${each.namespace ?? ''}/${describeFound(each)}`;
    recreated = present.find((each) => swept.has(keyOf(each)));
    if (recreated !== undefined) return null;
    for (const object of present) {
      await removeObject(removal, object);
      swept.add(keyOf(object));
    }
    if (left.length === 0) return awaitedNamespace(client, deleted);
    // The next check must see what a process that still runs does about the deletions.
    if (present.length > 0) await sleep(settleMs);
    return `${someOf(left.map(describeFound))} to go`;
  };
  await sleep(settleMs);
  const awaited = await waitUntil(check, { ...removal, timeoutMs });
  if (recreated !== undefined)
    return `Something recreates ${describeFound(recreated)}, such as a replica outside the cluster. ${stopReplica}`;
  return awaited === null ? null : `Gave up waiting for ${awaited}. To wait again, run the same command.`;
}

async function awaitedNamespace(
  client: KubeClient,
  all: readonly PlannedNamespace[],
): Promise<string | null> {
  for (const { name } of all) {
    const namespace = await get(client, { ...namespaces, name });
    if (namespace === null) continue;
    const cause = namespace.status?.conditions?.find(({ status }) => status === 'True')?.message;
    return `the namespace \`${name}\` to go${cause === undefined ? '' : ` (${cause})`}`;
  }
  return null;
}
