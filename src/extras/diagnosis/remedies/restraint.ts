/** The reasons not to advise a longer lease: it would do harm, the program does not need it, or the lease is long enough. Pure. */
import { formatSeconds } from '../../../core/message.ts';
import { containsNodeName, containsPodName, hostInIdentity } from '../../../core/holder/pod-names.ts';
import { lockRecordOf } from '../../../core/time/stamps.ts';
import { gaveUpAfterTakeover } from '../evidence/evidence.ts';
import { usualDeadlineMs } from '../evidence/timing.ts';
import { hasOwnerOfKind, isStaticPod } from './deployed.ts';
import { sufficientRenewDeadlineMs, type ElectionDurations, type FaultDuration } from './durations.ts';
import { joinSentences } from './step.ts';
import type { RemedyInputs } from './inputs.ts';
import type { LockLossCause } from '../../../symptoms/loss.ts';

const leave = 'Leave the durations as they are.';
/**
 * LIMIT: a deadline that the user has already raised needs only this multiple of the fault, although 1.5 is advised, because sources
 * measure the same fault some seconds apart.
 */
const leastMargin = 1.2;

/**
 * Warns against longer durations if the leader may have been frozen; otherwise null. A fence changes nothing, because it rejects only the
 * writes that it covers.
 */
export function splitBrainWarning(cause: LockLossCause, { around }: RemedyInputs): string | null {
  const { loss, leaseMs, failures, isAudited, end } = around;
  const hasTried = failures.length > 0 && (loss.gaveUpMs ?? Infinity) <= loss.atMs + leaseMs;
  const wasSilent = failures.length === 0 && (isAudited || (loss.gaveUpMs === null && end === null));
  const mayBeFrozen =
    cause === 'Unknown' ? gaveUpAfterTakeover(loss) || wasSilent : cause === 'HolderStalled' && !hasTried;
  return mayBeFrozen
    ? `${leave} A leader that was frozen works on without its lock until its renew deadline, so a longer deadline means a longer split brain.`
    : null;
}

/** Says why the lease should stay short: a long one harms the program, or the program survives a loss anyway. Null if neither is so. */
export function whyKeepShortLease(inputs: RemedyInputs, needed: ElectionDurations): string | null {
  const { program, deployed } = inputs;
  const { harm } = program ?? {};
  const cost = `A renew deadline of ${formatSeconds(needed.renewDeadlineMs)} needs a lease of ${formatSeconds(needed.leaseMs)}`;
  const isRepaired = harm?.repairedImages?.test(deployed?.container?.image ?? '') === true;
  if (harm !== undefined && needed.leaseMs > harm.overMs && !isRepaired)
    return `${leave} ${cost}. ${harm.text}`;
  return (program?.shrugsOffLoss ?? hasStoodAgain(inputs))
    ? `${leave} After a fault like this one, the program does not exit, but stands again. ${cost}, which would slow its failovers down.`
    : null;
}

function hasStoodAgain({ around: { loss, end, ranUntilMs } }: RemedyInputs): boolean {
  if (end !== null && end.container === (loss.container ?? end.container)) return false;
  if (loss.hasStoodAgain === true) return true;
  const { holder, next } = loss;
  // The same identity is the same process only if it has a UUID, which a restart would change, or if the pod has not restarted.
  return (
    holder !== null &&
    holder === next?.holder &&
    (hostInIdentity(holder) !== null || (ranUntilMs ?? 0) >= next.atMs)
  );
}

/** Whether the lease or the renew deadline is longer now than at the loss. */
export function wereDurationsRaised({ past, present }: RemedyInputs): boolean {
  return (['leaseMs', 'renewDeadlineMs'] as const).some(
    (key) => (present[key] ?? 0) > (past[key] ?? Infinity),
  );
}

/** The program's present renew deadline. A lock does not store it, so it is an estimate unless a setting gives it. */
export function currentRenewDeadlineMs(inputs: RemedyInputs): number {
  const { present, settings, program, around } = inputs;
  if (present.renewDeadlineMs !== undefined) return present.renewDeadlineMs;
  if (settings.leaseMs !== undefined && program?.settings.renewDeadlineMs !== undefined)
    return usualDeadlineMs;
  const { gaveUpMs, atMs, isLastRenewal } = around.loss;
  const triedMs =
    gaveUpMs !== null && isLastRenewal && !wereDurationsRaised(inputs) ? gaveUpMs - atMs : Infinity;
  return Math.min(triedMs, twoThirdsOf(present.leaseMs ?? 0));
}

/** Undoes the factor of 1.5 between a fault and the deadline that outlasts it, or a deadline and its lease. Rounds down to seconds. */
function twoThirdsOf(ms: number): number {
  return Math.floor(ms / 1_500) * 1_000;
}

/**
 * Says that the present durations are long enough; null if they are not. The check is lenient, so that repeated diagnoses do not advise
 * ever longer durations: the estimate of a fault changes as its evidence expires, and a leader that gave up has always met a fault as long
 * as its deadline.
 */
export function whyDurationsSuffice(
  inputs: RemedyInputs,
  fault: FaultDuration,
  needed: ElectionDurations,
): string | null {
  const { leaseMs, renewDeadlineMs } = inputs.present;
  const deadlineMs = currentRenewDeadlineMs(inputs);
  const isNew = wereDurationsRaised(inputs);
  const enoughMs = Math.min(
    needed.renewDeadlineMs,
    sufficientRenewDeadlineMs,
    isNew ? leastMargin * fault.ms : Infinity,
  );
  if (deadlineMs < enoughMs) return null;
  const outlasted = `a fault of ${formatSeconds(twoThirdsOf(deadlineMs))}`;
  return joinSentences([
    leave,
    renewDeadlineMs === undefined
      ? `The lease is ${formatSeconds(leaseMs ?? 0)}, which outlasts ${outlasted} if the renew deadline is about ${formatSeconds(deadlineMs)}.`
      : `The renew deadline is ${formatSeconds(deadlineMs)}, which outlasts ${outlasted} if the program retries until that deadline.`,
    isNew ? 'The workload got these durations after the incident.' : 'Repair a fault that lasts longer.',
  ]);
}

/**
 * Warns that the lock may move an address or a volume, which a long lease would delay. Null unless the program is unrecognised and tied to
 * its node, as a DaemonSet is.
 */
export function nodeBoundLeaderWarning(
  { program, deployed, around, live }: RemedyInputs,
  leaseMs: number,
): string | null {
  if (program !== null || deployed === null) return null;
  const { pod } = deployed;
  const namesNode = (holder: string | null = null): boolean =>
    holder !== null &&
    containsNodeName(holder, pod.spec?.nodeName ?? '') &&
    !containsPodName(holder, pod.metadata?.name ?? '');
  const sign = [
    hasOwnerOfKind(deployed, 'DaemonSet') && 'runs in a DaemonSet',
    isStaticPod(deployed) && 'runs in a static pod',
    pod.spec?.hostNetwork === true && 'uses the host’s network',
    (namesNode(around.loss.holder) || namesNode(lockRecordOf(live?.state ?? null)?.holder)) &&
      'goes by the name of its node',
  ].find((each) => each !== false);
  return sign === undefined
    ? null
    : `The leader ${sign}, so its lock may move an address or a volume. If it does, leave the durations as they are: that would stay on a dead node for ${formatSeconds(leaseMs)}.`;
}
