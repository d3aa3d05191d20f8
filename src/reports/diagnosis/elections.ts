/** Tells elections from the Leases that are known to be something else, and reads what the stored state of a lock says about its past. */
import { describeLock, type LockRef, type LockState } from '../../core/lock.ts';
import { serverTimeOfLastRenewal, lockRecordOf } from '../../core/stamps.ts';
import { builtInSettings, isExcludedNamespace, nodeLeaseNamespace } from '../../policy/built-in.ts';
import { isKubectlOrLockwarden } from '../history/event.ts';
import { leaseExpiryToleranceMs } from '../history/term.ts';
import { truncatedIdentity, lockLossWithDefaults, type DiagnosisEvidence } from './evidence.ts';
import { guessPodFromHolderIdentity } from './pod-facts.ts';
import { kubernetesTimestampResolutionMs } from './timing.ts';

/**
 * The Leases by which nodes and API servers show that they are alive.
 * SOURCE: https://kubernetes.io/docs/concepts/architecture/leases/
 */
export function isNodeOrApiServerLease({ namespace, name }: Pick<LockRef, 'namespace' | 'name'>): boolean {
  return (
    namespace === nodeLeaseNamespace || (namespace === 'kube-system' && /^(kube-)?apiserver-/.test(name))
  );
}

/**
 * Whether a lock may be an election. This includes those of the control plane, whose writes are not checked, but not lockwarden's own,
 * which reports itself.
 */
export function mayBeElectionLock(lock: LockRef, ownNamespace: string): boolean {
  if (isNodeOrApiServerLease(lock)) return false;
  return isExcludedNamespace(lock.namespace) || builtInSettings(lock, ownNamespace) !== null;
}

/** Adds the evidence in a stored lock: when its holder took it, and a loss if it is free or has expired at `nowMs`. */
export function addEvidenceFromLockObject(
  evidence: DiagnosisEvidence,
  ref: LockRef,
  state: LockState,
  nowMs: number,
): void {
  const record = lockRecordOf(state);
  const stamp = serverTimeOfLastRenewal(state);
  if (record === null || stamp === null) return;
  const { leaseDurationMs: leaseMs, transitions } = record;
  const holder = truncatedIdentity(record.holder);
  const lock = describeLock(ref);
  const [acquiredMs, renewedMs] = [record.acquireTime?.at ?? null, record.renewTime?.at ?? null];
  const isClockOff = renewedMs !== null && Math.abs(renewedMs - stamp) > 2 * kubernetesTimestampResolutionMs;
  const atMs = isClockOff ? stamp : (renewedMs ?? stamp);
  if (holder === null) {
    const byOutsider = state.stamps.entries.some(
      (each) => each.ownsRenewTime && isKubectlOrLockwarden(each.manager),
    );
    const ending = byOutsider ? 'freed' : 'released';
    if (acquiredMs !== null)
      evidence.losses.push(lockLossWithDefaults({ lock, ending, atMs, releasedMs: atMs, vacantMs: nowMs }));
    return;
  }
  if (leaseMs === null) return;
  // Some clients write both acquireTime and renewTime anew with each renewal.
  const isElection =
    acquiredMs !== null && renewedMs !== null && renewedMs - acquiredMs >= kubernetesTimestampResolutionMs;
  const pod = guessPodFromHolderIdentity(lock, holder);
  if (isElection && !isClockOff) {
    evidence.acquisitions.push({
      lock,
      atMs: acquiredMs,
      untilMs: atMs,
      holder,
      pod,
      isElection,
      isLogged: false,
    });
    const replaced = { lock, atMs: acquiredMs, leaseMs, isElection, next: { holder, atMs: acquiredMs } };
    if ((transitions ?? 0) > 0)
      evidence.losses.push(lockLossWithDefaults({ ...replaced, ending: 'replaced' }));
  }
  if (nowMs - atMs <= leaseMs + leaseExpiryToleranceMs) return;
  const known = { lock, holder, leaseMs, atMs, heldMs: atMs, isElection, isClockOff };
  evidence.losses.push(
    lockLossWithDefaults({ ...known, ending: 'expired', isLastRenewal: true, vacantMs: nowMs }),
  );
}
