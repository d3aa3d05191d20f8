/**
 * The rule of a fence in CEL: a write is refused only if the lock is live and another pod of the writer's workload holds it.
 *
 * The policy's parameter is the lock, from this API server's cache. INVARIANT: an expression never fails, and a lock counts as free unless
 * it is known to be live. A stale cache must not refuse a new leader, so the lock's age is measured against the stamp that the API server
 * has just put on this write.
 */
import { all, any, literal, not, variablesOf } from '../cel/cel.ts';
import { after, before, isStamped, params, printableName } from '../cel/lease-cel.ts';
import { identityPattern, podNameMax, podPattern } from './pods.ts';

/** The pod that the writer's token is bound to, as a list of one name; empty for everybody else. */
const writerPods = "request.userInfo.?extra[?'authentication.kubernetes.io/pod-name'].orValue([])";

/** The identity `h` belongs to the pod `p` if it begins with that pod's name. */
const isOfPod = "h.startsWith(p) && !h.substring(size(p)).matches('^[a-z0-9]')";

/**
 * Whether the writer is a candidate and another candidate holds the lock. The API server evaluates this for every write that the policy
 * matches, so the usual cases come first: the writer is no candidate, or it is the leader.
 */
export function isByAnotherPod(namespace: string, serviceAccount: string, workload: string): string {
  const isRefused = all(
    not(isOfPod),
    `size(p) <= ${podNameMax}`,
    `p.matches(${literal(podPattern(workload))})`,
    `h.matches(${literal(identityPattern(workload))})`,
  );
  return all(
    `request.userInfo.username == ${literal(`system:serviceaccount:${namespace}:${serviceAccount}`)}`,
    params.isHeld,
    `${writerPods}.exists(p, [${params.holder}].exists(h, ${isRefused}))`,
  );
}

/** The end of each refusal. */
export const refusalMark = '[lockwarden F1 NotTheHolder]';

const stampsOf = (entries: string): string =>
  `${entries}.filter(m, ${isStamped('m')}).map(m, timestamp(m.time))`;

/** LIMIT: seconds that the holder's clock may be ahead before a stale cache refuses a new leader. Short leases get less. */
const margin = `(${params.duration} > 5 ? 2 : 1)`;

/** The logic is in variables because Kubernetes type-checks validations: a MicroTime is a timestamp there, but text at run time. */
export const variables = variablesOf({
  isTimed: all(params.hasRenewTime, params.hasDuration),
  // Each stamp is a lower bound on the time of this write. A deletion has no stamp of its own.
  stamps: `${stampsOf(after.entries)} + ${stampsOf(before.entries)}`,
  hasRunOut: all(
    'variables.isTimed',
    `variables.stamps.exists(t, t >= timestamp(${params.renewTime}) + duration(string(${params.duration} - ${margin}) + 's'))`,
  ),
  // Such a write gets no new stamp, and does no harm.
  changesNothing: 'object == oldObject',
  mayPass: any(not('variables.isTimed'), 'variables.hasRunOut', 'variables.changesNothing'),
  refusal: `'lease/' + params.?metadata.?namespace.orValue('') + '/' + params.?metadata.?name.orValue('') + ': ' + ${writerPods}[0] + ' does not hold this lock and may not write what it protects; held by ' + ${printableName(params.holder)} + '; ${refusalMark}'`,
});
