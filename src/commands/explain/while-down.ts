/** Works out for `lockwarden explain` what protects a lock while lockwarden is down. Pure. */
import { describeLock, type LockRef } from '../../core/lock.ts';
import { protectionWhileDown, rejectsAtOnce, type Protection } from '../../features/protection/protection.ts';
import { theftMethodsFor } from '../../features/protection/thefts.ts';
import { theftTargetIn } from '../../inspect/cluster/rows/claims.ts';
import type { ClusterSnapshot } from '../../inspect/cluster/snapshot/snapshot.ts';
import type { ExplanationInputs } from './explanation.ts';

export type WhileDown = Pick<
  ExplanationInputs,
  'whileDown' | 'gapWhileDown' | 'rejectsAtOnce' | 'checksReleases'
>;

export function whileDownIn(
  snapshot: ClusterSnapshot,
  lock: LockRef,
  protection: Protection | null,
): WhileDown {
  const { own, context } = snapshot;
  const target = theftTargetIn(snapshot, lock);
  const hasNoRecord = target.memory.stored?.state.reading.kind === 'none';
  if (hasNoRecord || context.policies.store.excludesKind(lock))
    return { whileDown: 'Nothing', gapWhileDown: protection?.gaps[0] ?? null };
  const isUnread = ['Denied', 'ReadFailed', 'CopyBehind'].some((kind) => kind === own.doubt?.kind);
  if (isUnread || own.state === 'Elsewhere') return { whileDown: 'Unknown' };
  const settings = context.policies.store.effectiveFor(lock)?.settings ?? null;
  const { by, gap, checksReleases = false } = protectionWhileDown(own.installation, target, settings);
  if (by !== 'Closed' && context.durationless.has(describeLock(lock)))
    return {
      whileDown: 'Nothing',
      gapWhileDown: { cause: 'Untimed', ways: theftMethodsFor(lock), subjects: [] },
    };
  const dependsOnStandIn = lock.kind === 'Lease' && gap?.cause === 'NoStandIn';
  if (dependsOnStandIn && own.standIn === 'Unknown') return { whileDown: 'Unknown' };
  const atOnce = rejectsAtOnce(own.installation, target, settings);
  return { whileDown: by, gapWhileDown: gap, checksReleases, rejectsAtOnce: atOnce };
}
