/**
 * Finds the namespaces whose checks have gained something during the period that `review --may-enforce` looks back on. lockwarden's records
 * say nothing about the earlier writes that such a check would reject. Replicas note each gain in the summary.
 */
import { jsonValueAt } from '../../general/json.ts';
import { lockKinds } from '../../core/lock.ts';
import { inspectedRenewals } from '../../policy/fields.ts';
import { checksIn, exampleLocks } from '../../enforcing/gains.ts';
import {
  entryIn,
  isOutdated,
  tableOf,
  unknownAddition,
  type ChecksTable,
} from '../../features/summary/noted-checks.ts';
import { checksSaveGapMs, type NotedGain } from '../../features/summary/summary.ts';
import { forEachListed } from '../../inspect/cluster/reading/read.ts';
import type { ReportedPolicyStatus } from '../../inspect/cluster/snapshot/loaded-policies.ts';
import { readSummary } from '../../inspect/logs/summary.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import type { ObjectMeta } from '../../kube-client/objects.ts';
import { namespaces } from '../../kube-client/resources.ts';
import { timestampToUnixMs } from '../../kube-client/unix-ms.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import type { Policy } from '../../policy/policy.ts';
import type { PolicyStore } from '../../policy/store.ts';
import type { PolicyPredictor } from './enforcing.ts';
import { policiesIn } from './held-back.ts';

/** Checks that were added in a namespace during the period, so that the earlier records are no evidence for them. */
export interface UnwatchedScope {
  /** The policy whose change has added the checks, `leases-only` if the removal of that component has, or empty if that is not known. */
  readonly policy: string;
  /** The namespace, or empty for all. */
  readonly namespace: string;
  /** What was added, such as `locks` or `renewals`. It is `checks` if that is not known. */
  readonly adds: string;
  /** The time from which these checks certainly applied. */
  readonly since: string;
}

/** What `--may-enforce` asks about: the policies, the namespace, and the period. */
export interface Question {
  readonly store: PolicyStore;
  readonly statuses: ReadonlyMap<string, ReportedPolicyStatus>;
  readonly enforcing: PolicyPredictor;
  readonly ownNamespace: string;
  readonly namespace: string | null;
  readonly fromMs: number;
  readonly toMs: number;
  /** How much younger than the period a check may be and still count for all of it. */
  readonly slackMs: number;
}

export interface AddedChecks {
  readonly unwatched: readonly UnwatchedScope[];
  /** Whether the present policies differ from those that replicas have noted, so that a gain may still be missing. */
  readonly isNoteMissing: boolean;
}

/** The replicas' notes, and the period that they cover. Without notes, that period begins in the future. */
interface Notes {
  readonly table: ChecksTable | null;
  readonly fromMs: number;
  readonly toMs: number;
}

/** LIMIT: a replica notices a change within a second, and the API server's timestamps have whole seconds. */
const noticeMs = 2_000;
/** LIMIT: a replica's log counts as seen from the start of its process, and it has read the policies within this time. */
const startMs = 60_000;
const pollMs = 500;

/**
 * Lists the checks that began during the period. After a recent change of the policies, it first waits for the replicas' note.
 * @throws KubeError
 */
export async function readAddedChecks(
  client: KubeClient,
  question: Question,
  sleep: (ms: number) => Promise<unknown>,
): Promise<AddedChecks> {
  const asked = await listAskedNamespaces(client, question);
  const lacksNote = (notes: Notes) => [...asked].some((each) => !isNoted(...each, notes, question));
  let notes = await readNotes(client, question);
  for (let waitedMs = 0; waitedMs < checksSaveGapMs + noticeMs && lacksNote(notes); waitedMs += pollMs) {
    await sleep(pollMs);
    notes = await readNotes(client, question);
  }
  const unwatched = [...asked].flatMap((each) => unwatchedIn(...each, notes, question));
  return { unwatched, isNoteMissing: lacksNote(notes) };
}

async function listAskedNamespaces(
  client: KubeClient,
  { namespace, enforcing }: Question,
): Promise<ReadonlyMap<string, ObjectMeta>> {
  const found = new Map<string, ObjectMeta>();
  await forEachListed(client, { ...namespaces, metadataOnly: true }, ({ name, object }) => {
    if (name === (namespace ?? name) && enforcing.mayElectIn(name)) found.set(name, object.metadata ?? {});
  });
  return found;
}

async function readNotes(client: KubeClient, { ownNamespace }: Question): Promise<Notes> {
  const { checks, watched } = (await readSummary(client, ownNamespace)).summary;
  if (checks === undefined || isOutdated(checks, watched))
    return { table: null, fromMs: Infinity, toMs: Infinity };
  return { table: tableOf(checks), fromMs: checks.fromMs, toMs: checks.toMs };
}

/** Whether the notes are about a namespace's present policies. A cluster that creates namespaces all the time need not wait for each. */
function isNoted(
  namespace: string,
  metadata: ObjectMeta,
  { table, toMs }: Notes,
  question: Question,
): boolean {
  if (table === null || entryIn(table, namespace).hash === checksIn(question.store, namespace).hash)
    return true;
  return question.namespace === null && msOf(metadata.creationTimestamp) + noticeMs > toMs;
}

function unwatchedIn(
  namespace: string,
  metadata: ObjectMeta,
  notes: Notes,
  question: Question,
): readonly UnwatchedScope[] {
  const { fromMs, slackMs } = question;
  const inTimeUntilMs = Math.max(fromMs + slackMs + noticeMs, msOf(metadata.creationTimestamp));
  const noted = notes.table === null ? undefined : entryIn(notes.table, namespace).gain;
  const isCovered = notes.fromMs <= inTimeUntilMs + startMs;
  const gains = [
    noted ?? [],
    isCovered ? [] : changesBeforeNotes(namespace, metadata, notes, question),
  ].flat();
  return gains
    .filter(({ atMs }) => atMs > inTimeUntilMs)
    // Renewals are inspected for a whole namespace, even if no rule would reject a write to its locks.
    .filter(({ adds }) => adds === inspectedRenewals || wouldRejectIn(namespace, question))
    .map(({ policy, adds, atMs }) => ({ policy, namespace, adds, since: new Date(atMs).toISOString() }));
}

/** Whether any rule would reject a write in the namespace, which is not so if its locks stay excluded, or are only observed. */
function wouldRejectIn(namespace: string, { store, enforcing }: Question): boolean {
  return exampleLocks(namespace, lockKinds, ['*'], store.policiesFor(namespace)).some((lock) =>
    Object.values(enforcing.enforcedFor(lock)?.settings.enforcement ?? {}).includes('Deny'),
  );
}

/**
 * The last change of each policy that is older than the notes. For the time before them, as under 0.10.0, nobody knows what a change has
 * added, so each counts.
 */
function changesBeforeNotes(
  namespace: string,
  metadata: ObjectMeta,
  notes: Notes,
  { store, statuses, toMs }: Question,
): readonly NotedGain[] {
  return policiesIn(store, namespace).flatMap((each) => {
    const policy = describePolicy(each.ref);
    const { createdMs = null, changedMs = Infinity } = statuses.get(policy) ?? {};
    if ((createdMs ?? 0) > notes.fromMs) return [];
    const sinceMs = Math.max(changedMs, selectedSinceMs(each, metadata));
    return { policy, adds: unknownAddition, atMs: Math.min(sinceMs, notes.fromMs, toMs) };
  });
}

/** When the labels by which the policy selects the namespace were last written. */
function selectedSinceMs({ spec }: Policy, { managedFields = [] }: ObjectMeta): number {
  const { matchLabels = {}, matchExpressions = [] } = spec.match?.namespaceSelector ?? {};
  const keys = [...Object.keys(matchLabels), ...matchExpressions.map(({ key }) => key)];
  const writes = managedFields.filter(({ fieldsV1 }) =>
    keys.some((key) => jsonValueAt(fieldsV1, 'f:metadata', 'f:labels', `f:${key}`) !== undefined),
  );
  return Math.max(0, ...writes.map(({ time }) => msOf(time)));
}

function msOf(time: string | null | undefined): number {
  return timestampToUnixMs(time) ?? 0;
}
