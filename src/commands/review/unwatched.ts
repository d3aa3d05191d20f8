/**
 * Finds the checks that policies have added during the period that `review --may-enforce` looks back on. lockwarden's records say nothing
 * about the earlier writes that such a check would reject. A policy's earlier versions are not known, so it counts as absent until its last
 * change.
 */
import type { LockRef } from '../../core/lock.ts';
import { jsonValueAt } from '../../core/locks/json.ts';
import { msOf } from '../../inspect/cluster/snapshot/policy-age.ts';
import { forEachListed } from '../../inspect/cluster/reading/read.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import type { ObjectMeta } from '../../kube-client/objects.ts';
import { namespaces } from '../../kube-client/resources.ts';
import { nonElectionLeases } from '../../policy/built-in.ts';
import type { EffectivePolicy } from '../../policy/effective.ts';
import { withOverlaps } from '../../policy/overlaps.ts';
import { placeholderNameFor } from '../../policy/pattern.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import type { Policy } from '../../policy/policy.ts';
import type { PolicyStore } from '../../policy/store.ts';
import type { PolicyPredictor } from './enforcing.ts';
import { policiesIn } from './held-back.ts';
import { inspectedRenewals } from '../../policy/fields.ts';
import { checksAddedBy } from '../../policy/values.ts';

/** Checks that were added in a namespace during the period, so that the earlier records are no evidence for them. */
export interface UnwatchedScope {
  /** The policy that has added the checks, or `leases-only` if the removal of that component has. */
  readonly policy: string;
  /** The namespace, or empty for all. */
  readonly namespace: string;
  /** What the policy adds, such as `locks` or `renewals`. */
  readonly adds: string;
  /** The time from which these checks certainly applied. */
  readonly since: string;
}

/** What `--may-enforce` asks about: the policies, the namespace, and the start of the period. */
export interface Question {
  readonly store: PolicyStore;
  /** When each policy's checks last changed. */
  readonly changes: ReadonlyMap<string, number>;
  readonly enforcing: PolicyPredictor;
  readonly namespace: string | null;
  readonly fromMs: number;
  /** How much younger than the period, or than its namespace, a policy may be and still count for all of it. */
  readonly slackMs: number;
}

/**
 * Reads when the labels of namespaces last changed, and lists the checks that began during the period.
 * @throws KubeError
 */
export async function readUnwatched(
  client: KubeClient,
  question: Question,
): Promise<readonly UnwatchedScope[]> {
  const { namespace, enforcing } = question;
  const found: UnwatchedScope[] = [];
  await forEachListed(
    client,
    { ...namespaces, metadataOnly: true },
    ({ name, object: { metadata = {} } }) => {
      if (name === (namespace ?? name) && enforcing.mayElectIn(name))
        found.push(...unwatchedIn(name, metadata, question));
    },
  );
  return found;
}

function unwatchedIn(
  namespace: string,
  metadata: ObjectMeta,
  { store, changes, enforcing, fromMs, slackMs }: Question,
): readonly UnwatchedScope[] {
  const sinceMs = (policy: Policy): number =>
    Math.max(changes.get(describePolicy(policy.ref)) ?? 0, selectedSinceMs(policy, metadata));
  const inTimeUntilMs = Math.max(fromMs, msOf(metadata.creationTimestamp)) + slackMs;
  const all = policiesIn(store, namespace).toSorted((a, b) => sinceMs(a) - sinceMs(b));
  const cache = new Map<string, EffectivePolicy>();
  return all.flatMap((policy) => {
    if (sinceMs(policy) <= inTimeUntilMs) return [];
    const older = all.filter((each) => sinceMs(each) < sinceMs(policy));
    const patterns = policy.spec.match?.names ?? ['*'];
    for (const lock of exampleLocks(namespace, policy.scope.kinds, patterns, older)) {
      const under = (some: readonly Policy[]) => store.resolveAmong(lock, some, cache);
      const then = under(older);
      const adds = addedChecks(then, under([...older, policy]));
      // A newer policy may have removed the added checks again.
      if (adds === null || addedChecks(then, under(all)) === null) continue;
      const rules = Object.values(enforcing.enforcedFor(lock)?.settings.enforcement ?? {});
      // Renewals are inspected for a whole namespace, even if no rule would reject a write to this lock.
      if (adds === inspectedRenewals || rules.includes('Deny'))
        return {
          policy: describePolicy(policy.ref),
          namespace,
          adds,
          since: new Date(sinceMs(policy)).toISOString(),
        };
    }
    return [];
  });
}

/** Names what `now` may reject, but no record made under `then` could show. Null if there is nothing. */
function addedChecks(then: EffectivePolicy | null, now: EffectivePolicy | null): string | null {
  if (now === null) return null;
  if (then === null) return 'locks';
  const added = checksAddedBy(then, now);
  return added.includes(inspectedRenewals) ? inspectedRenewals : (added[0] ?? null);
}

/** LIMIT: far more than policies written by hand need. Patterns beyond it are tried without their overlaps. */
const overlapLimits = { overlaps: 256, steps: 50_000 };

/**
 * Makes up locks on which to try policies: one of each kind for each name pattern, each overlap of patterns, and each known Lease that is
 * no election.
 */
export function exampleLocks(
  namespace: string,
  kinds: readonly LockRef['kind'][],
  own: readonly string[],
  older: readonly Policy[],
): readonly LockRef[] {
  const others = older.flatMap(({ spec: { match } }) => [match?.names ?? [], match?.excludeNames ?? []]);
  const { patterns, leftOut } = withOverlaps([own, ...others], overlapLimits);
  const names = [...patterns, ...leftOut, ...nonElectionLeases.map(({ name }) => name)].map((each) =>
    placeholderNameFor(each),
  );
  return kinds.flatMap((kind) => names.map((name) => ({ kind, namespace, name })));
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
