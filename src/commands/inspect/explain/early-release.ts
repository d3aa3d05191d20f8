/** Finds what stands in the way of an early release of one lock. Anything that may not be read counts as no obstacle. */
import type { KubeClient } from '../../../api-server/client.ts';
import { nullIf } from '../../../api-server/errors.ts';
import type { MonotonicClock } from '../../../api-server/ports.ts';
import type { LockRef } from '../../../core/lock.ts';
import { recordOf } from '../../../core/stamps.ts';
import { Fences } from '../../../enforcement/failover/fences.ts';
import { missingRight } from '../../../enforcement/failover/obstacles.ts';
import type { Fencing } from '../../../enforcement/failover/plan.ts';
import type { Effective } from '../../../policy/effective.ts';
import { findOlderKind, type FoundLock } from '../cluster/one-lock.ts';
import type { ReportedStatus } from '../cluster/policies.ts';
import { lacksReleaseRight, readReleaseStop } from '../cluster/release-obstacles.ts';
import type { Subject } from './explanation.ts';

interface Known {
  readonly client: KubeClient;
  readonly clock: MonotonicClock;
  readonly ownNamespace: string;
  readonly found: FoundLock;
  readonly effective: Effective | null;
  readonly statuses: readonly ReportedStatus[];
  readonly isSuspended: boolean;
}

/** @throws KubeError */
export async function hindrancesOf(
  lock: LockRef,
  known: Known,
): Promise<Pick<Subject, 'releaseObstacle' | 'olderKind' | 'fencing'>> {
  const action = known.effective?.deadHolder.action ?? 'Wait';
  if (action === 'Wait') return { releaseObstacle: null };
  const [releaseObstacle, olderKind, fencing] = await Promise.all([
    obstacleIn(lock.namespace, known),
    findOlderKind(known.client, lock, known.found.state),
    action === 'ReleaseSilent' ? fencingOf(lock, known) : null,
  ]);
  return { releaseObstacle, olderKind, fencing };
}

async function obstacleIn(namespace: string, known: Known): Promise<string | null> {
  const stop = await readReleaseStop(known, namespace);
  return stop ?? (lacksReleaseRight(known.statuses, namespace) ? missingRight(namespace) : null);
}

async function fencingOf(lock: LockRef, known: Known): Promise<Fencing | null> {
  const { state, holderPod: pod } = known.found;
  const holder = recordOf(state)?.holder ?? null;
  if (holder === null || pod === null) return null;
  return new Fences(known).of({ lock, holder, pod }, new AbortController().signal).catch(nullIf('forbidden'));
}
