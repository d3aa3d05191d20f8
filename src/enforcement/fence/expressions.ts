/**
 * The rule of a fence in CEL: a write is rejected only if the lock is live and another pod of the writer's workload holds it.
 *
 * The policy's parameter is the lock, from this API server's cache. INVARIANT: an expression never fails, and a lock counts as free unless
 * it is known to be live. A stale cache must not reject a new leader, so the lock's age is measured against the stamp that the API server
 * has just put on this write. A deletion, `scale`, an eviction and the removal of a finalizer get no stamp, and CEL has no clock. For
 * these, the keeper writes into the policy which renewal it has seen expire.
 *
 * LIMIT: at an API server whose cache lags, the successor of a released lock is rejected until the old lease expires. A write without a
 * stamp can be rejected for as long as the cache lags.
 */
import type { AdmissionPolicy } from '../../api-server/objects.ts';
import { all, any, celString, not, celVariablesOf, type Variable } from '../cel/cel.ts';
import {
  newLeaseCel,
  oldLeaseCel,
  hasManagedFieldsTimeCel,
  paramLeaseCel,
  printableNameCel,
} from '../cel/lease-cel.ts';
import { workloadHolderIdentityPattern, podNameLengthMax, workloadPodNamePattern } from './pods.ts';

/** The pod that the writer's token is bound to, as a list of one name; empty for everybody else. */
const writerPods = "request.userInfo.?extra[?'authentication.kubernetes.io/pod-name'].orValue([])";

/** The identity `h` belongs to the pod `p` if it begins with that pod's name. */
const isOfPod = "h.startsWith(p) && !h.substring(size(p)).matches('^[a-z0-9]')";

/**
 * Whether the writer is a candidate and another candidate holds the lock. The API server evaluates this for every write that the policy
 * matches, so the usual cases come first: the writer is no candidate, or it is the leader.
 */
export function isWriteByStandbyCel(namespace: string, serviceAccount: string, workload: string): string {
  const isRejected = all(
    not(isOfPod),
    `size(p) <= ${podNameLengthMax}`,
    `p.matches(${celString(workloadPodNamePattern(workload))})`,
    `h.matches(${celString(workloadHolderIdentityPattern(workload))})`,
  );
  return all(
    `request.userInfo.username == ${celString(`system:serviceaccount:${namespace}:${serviceAccount}`)}`,
    paramLeaseCel.isHeld,
    `${writerPods}.exists(p, [${paramLeaseCel.holder}].exists(h, ${isRejected}))`,
  );
}

/** The text that ends each rejection by a fence. */
export const fenceRejectionSuffix = '[lockwarden F1 NotTheHolder]';

const stampsOf = (entries: string): string =>
  `${entries}.filter(m, ${hasManagedFieldsTimeCel('m')}).map(m, timestamp(m.time))`;

/** LIMIT: seconds that the holder's clock may be ahead before a stale cache rejects a new leader. Short leases get less. */
export const holderClockAheadMarginSeconds = 2;
const margin = `(${paramLeaseCel.duration} > 5 ? ${holderClockAheadMarginSeconds} : 1)`;

const lockNamespace = "params.?metadata.?namespace.orValue('')";
const lockName = "params.?metadata.?name.orValue('')";

const refusal = [
  `'lease/' + ${lockNamespace} + '/' + ${lockName} + ': ' + ${writerPods}[0]`,
  `' does not hold this lock and may not write what it protects; held by ' + ${printableNameCel(paramLeaseCel.holder)}`,
  `'; last renewed at ' + (variables.isTimed ? ${paramLeaseCel.renewTime} : '')`,
  `'; if that lease has expired: lockwarden release lease/' + ${lockName} + ' -n ' + ${lockNamespace} + ' --reason TEXT'`,
  `'; ${fenceRejectionSuffix}'`,
].join(' +\n');

/** The renew time in a rejection, which shows what that API server knows of the lock. Null for the rejections of earlier releases. */
export function renewTimeInRejectionMessage(message: string): string | null {
  return /; last renewed at (\S+); if [^;]+; \[/.exec(message)?.[1] ?? null;
}

/**
 * The CEL variables of a fence's policy. The logic is in variables because Kubernetes type-checks validations: a MicroTime is a timestamp
 * there, but text at run time.
 *
 * @param expiredRenewal a renew time whose lease is known to have expired. INVARIANT: only that very time opens the fence, so the next
 * renewal or takeover closes it again, whether lockwarden runs or not.
 */
export function fenceCelVariablesFor(expiredRenewal?: string): readonly Variable[] {
  return celVariablesOf({
    isTimed: all(paramLeaseCel.hasRenewTime, paramLeaseCel.hasDuration),
    // Each stamp is a lower bound on the time of this write. A deletion has no stamp of its own.
    stamps: `${stampsOf(newLeaseCel.entries)} + ${stampsOf(oldLeaseCel.entries)}`,
    hasRunOut: all(
      'variables.isTimed',
      `variables.stamps.exists(t, t >= timestamp(${paramLeaseCel.renewTime}) + duration(string(${paramLeaseCel.duration} - ${margin}) + 's'))`,
    ),
    wasSeenToRunOut:
      expiredRenewal === undefined ? 'false' : `${paramLeaseCel.renewTime} == ${celString(expiredRenewal)}`,
    // A write that changes nothing gets no new stamp, and does no harm.
    changesNothing: 'object == oldObject',
    mayPass: any(
      not('variables.isTimed'),
      'variables.wasSeenToRunOut',
      'variables.hasRunOut',
      'variables.changesNothing',
    ),
    refusal,
  });
}

/** The renew time that a stored fence policy treats as expired, if any. */
export function expiredRenewTimeInFencePolicy(policy: AdmissionPolicy): string | undefined {
  const variable = policy.spec?.variables?.find(({ name }) => name === 'wasSeenToRunOut');
  return / == '([-+.:\dTZ]+)'$/.exec(variable?.expression ?? '')?.[1];
}
