/** Reads from lockwarden's Events who deleted a held lock. A team may read those, but not lockwarden's log. Pure. */
import type { Culprit } from '../../../commands/review/culprits.ts';
import { controlPlaneDeleters } from '../../../core/holder/identity.ts';
import type { CoreEvent } from '../../../kube-client/objects.ts';
import { parseOptionalTimestampMs } from '../evidence/pod-facts.ts';

/** A deletion of a held lock that lockwarden allowed. */
export interface AllowedDeletion {
  readonly lock: string;
  readonly requester: string;
  readonly lastMs: number;
}

/** Matches the note of `violationEvent`, which names the writer by its account. */
const allowedWrite = /^Allowed [^:]+: a write by (?<account>.{1,320}?) to \S+: /u;

export function deletionInEvent(event: CoreEvent): AllowedDeletion | null {
  const { kind = '', namespace = '', name = '' } = event.involvedObject ?? {};
  // A user who may write Events in one namespace must not be able to make up deletions in another.
  if (event.reason !== 'LiveLockDeleted' || namespace !== event.metadata?.namespace) return null;
  const account = allowedWrite.exec(event.message ?? '')?.groups?.['account'];
  const lastMs = parseOptionalTimestampMs(event.series?.lastObservedTime ?? event.eventTime);
  if (account === undefined || lastMs === null) return null;
  const requester = account.replace(/^([a-z\d-]+)\/([a-z\d.-]+)$/u, 'system:serviceaccount:$1:$2');
  // Kubernetes deletes a lock with its owner, as in each rollout of some programs.
  if (controlPlaneDeleters.includes(requester)) return null;
  return { lock: `${kind.toLowerCase()}/${namespace}/${name}`, requester, lastMs };
}

/** Adds the users behind these deletions to the culprits that do not name them yet. */
export function withDeleters(
  culprits: readonly Culprit[],
  deletions: readonly AllowedDeletion[],
): readonly Culprit[] {
  const byUser = Map.groupBy(deletions, ({ requester }) => requester);
  for (const { requester } of culprits) byUser.delete(requester);
  const deleters = [...byUser].map(([requester, own]) => ({
    requester,
    did: 'deleted',
    locks: [...new Set(own.map(({ lock }) => lock))],
  }));
  return [...culprits, ...deleters];
}
