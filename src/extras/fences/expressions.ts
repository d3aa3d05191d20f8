/**
 * A fence makes the API server reject the writes of a former leader. This is its rule in CEL: a write is rejected only if the lease has not
 * expired, and another pod of the writer's workload holds the lock.
 *
 * The admission policy's parameter is the lock, from this API server's cache. INVARIANT: an expression never fails, and a lock counts as
 * free unless its lease is known to be unexpired. A stale cache must not reject a new leader, so the lock's age is measured against the
 * *stamp*: the managedFields timestamp that the API server has just put on this write. A deletion, `scale`, an eviction and the removal of
 * a finalizer get no stamp, and CEL has no clock. For these, lockwarden writes into the policy which renew time it has seen expire.
 *
 * LIMIT: at an API server whose cache lags, the successor of a released lock is rejected until the old lease expires. A write without a
 * stamp can be rejected for as long as the cache lags.
 */
import type { AdmissionPolicy } from '../../kube-client/objects.ts';
import { all, any, celString, not, celVariablesOf, type NamedCel } from '../../webhook/registration/cel.ts';
import {
  newLeaseCel,
  oldLeaseCel,
  hasEntryTimeCel,
  paramLeaseCel,
  printableNameCel,
} from '../../webhook/registration/lease-cel.ts';
import { holderIdentityPattern, podNameLengthMax, podNamePattern } from './pods.ts';
import { fenceRejectionSuffix } from '../../webhook/registration/fence-names.ts';

/** A list with the pod that the writer's token is bound to; empty if there is none. */
const writerPods = "request.userInfo.?extra[?'authentication.kubernetes.io/pod-name'].orValue([])";

/** Whether the holder identity `h` belongs to the pod named `p`. */
const isOfPod = "h.startsWith(p) && !h.substring(size(p)).matches('^[a-z0-9]')";

/**
 * The match condition of a fence: a candidate writes while another pod of its workload holds the lock. The API server evaluates this for
 * every write that the fence covers, so the usual cases come first: the writer is no candidate, or it is the leader.
 */
export function isStandbyWriteCel(namespace: string, serviceAccount: string, workload: string): string {
  const isRejected = all(
    not(isOfPod),
    `size(p) <= ${podNameLengthMax}`,
    `p.matches(${celString(podNamePattern(workload))})`,
    `h.matches(${celString(holderIdentityPattern(workload))})`,
  );
  return all(
    `request.userInfo.username == ${celString(`system:serviceaccount:${namespace}:${serviceAccount}`)}`,
    paramLeaseCel.isHeld,
    `${writerPods}.exists(p, [${paramLeaseCel.holder}].exists(h, ${isRejected}))`,
  );
}

const stampsOf = (entries: string): string =>
  `${entries}.filter(m, ${hasEntryTimeCel('m')}).map(m, timestamp(m.time))`;

/**
 * LIMIT: a fence treats a lease as expired this many seconds early. So an API server with a stale cache does not reject a new leader, even
 * if the old holder's clock was this far ahead. Short leases get one second.
 */
export const fenceMarginSeconds = 2;
const margin = `(${paramLeaseCel.duration} > 5 ? ${fenceMarginSeconds} : 1)`;

const lockNamespace = "params.?metadata.?namespace.orValue('')";
const lockName = "params.?metadata.?name.orValue('')";

const refusal = [
  `'lease/' + ${lockNamespace} + '/' + ${lockName} + ': ' + ${writerPods}[0]`,
  `' does not hold this lock and may not write what it protects; held by ' + ${printableNameCel(paramLeaseCel.holder)}`,
  `'; last renewed at ' + (variables.isTimed ? ${paramLeaseCel.renewTime} : '')`,
  `'; if that lease has expired: lockwarden release lease/' + ${lockName} + ' -n ' + ${lockNamespace} + ' --reason TEXT'`,
  `'; ${fenceRejectionSuffix}'`,
].join(' +\n');

/**
 * The renew time that a fence's rejection quotes, which shows how fresh that API server's copy of the lock is. Null for fences that earlier
 * versions wrote.
 */
export function quotedRenewTime(message: string): string | null {
  return /; last renewed at (\S+); if [^;]+; \[/.exec(message)?.[1] ?? null;
}

/**
 * The CEL variables of a fence's admission policy. The logic is in variables because Kubernetes type-checks validations: a MicroTime is a
 * timestamp there, but a string at run time.
 *
 * @param expiredRenewal a renew time whose lease is known to have expired. INVARIANT: the fence lets writes pass only while the lock has
 * exactly that renew time, so the next renewal or takeover puts it in force again, whether lockwarden runs or not.
 */
export function fenceVariables(expiredRenewal?: string): readonly NamedCel[] {
  return celVariablesOf({
    isTimed: all(paramLeaseCel.hasRenewTime, paramLeaseCel.hasDuration),
    // Each stamp of the old and new object is a lower bound on the time of this write. A deletion adds none.
    stamps: `${stampsOf(newLeaseCel.entries)} + ${stampsOf(oldLeaseCel.entries)}`,
    hasRunOut: all(
      'variables.isTimed',
      `variables.stamps.exists(t, t >= timestamp(${paramLeaseCel.renewTime}) + duration(string(${paramLeaseCel.duration} - ${margin}) + 's'))`,
    ),
    wasSeenToRunOut:
      expiredRenewal === undefined ? 'false' : `${paramLeaseCel.renewTime} == ${celString(expiredRenewal)}`,
    // Such a write does no harm, and gets no new stamp by which to tell the lease's age.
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

/** Reads back the `expiredRenewal` that `fenceVariables` has written into a policy. */
export function expiredRenewalOf(policy: AdmissionPolicy): string | undefined {
  const variable = policy.spec?.variables?.find(({ name }) => name === 'wasSeenToRunOut');
  return / == '([-+.:\dTZ]+)'$/.exec(variable?.expression ?? '')?.[1];
}
