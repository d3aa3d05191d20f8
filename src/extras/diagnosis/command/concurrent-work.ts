/** Words the evidence and advice of `diagnose` for an overlap: a time in which an audit log shows two pods working at once. Pure. */
import { parseLockRef } from '../../../core/lock.ts';
import { holderIdentityPattern, possibleWorkloadsOf } from '../../fences/pods.ts';
import { isExcludedNamespace } from '../../../policy/built-in.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { countWithNoun, formatRfc3339Seconds, joinWords } from '../../../text/print/words.ts';
import { uniqueIdentityAdvice } from '../../diagnosis/remedies/advice.ts';
import { truncatedIdentity } from '../../diagnosis/evidence/evidence.ts';
import type { WorkOverlap, OverlapCause } from '../audit/overlaps.ts';
import type { PodTerm } from '../../audit-logs/role.ts';

/** An overlap, as the JSON output of `diagnose` shows it. Times are RFC 3339. */
export interface OverlapReport {
  readonly cause: OverlapCause['cause'];
  readonly isTwoLeaders: boolean;
  /** Whether a fence rejected every change that the former holder attempted. */
  readonly isFenced: boolean;
  readonly user: string;
  readonly pods: readonly string[];
  readonly locks: readonly string[];
  readonly objects: readonly string[];
  readonly first: string;
  readonly last: string;
  readonly evidence: readonly string[];
  readonly advice: string;
}

/** Builds the report of an overlap, with its evidence and advice. `hasLeases` tells whether the audit log has a write to any Lease. */
export function describeOverlap(overlap: WorkOverlap, hasLeases: boolean): OverlapReport {
  const { sign, writer, pods, objects, fromMs, toMs } = overlap;
  const hiddenElection = sign.cause === 'NoElection' ? hiddenElectionOf(overlap, hasLeases) : null;
  const locks = hiddenElection?.evidence ?? lockEvidence(sign);
  const writes = writeEvidence(overlap);
  return {
    cause: hiddenElection === null ? sign.cause : 'Unknown',
    isTwoLeaders: sign.isTwoLeaders,
    isFenced: isFenced(overlap),
    user: writer.user,
    pods,
    locks: [...new Set(sign.terms.map(({ lock }) => lock))],
    objects,
    first: new Date(fromMs).toISOString(),
    last: new Date(toMs).toISOString(),
    evidence: sign.cause === 'FormerLeader' ? [locks, ...writes] : [...writes, locks],
    advice: hiddenElection?.advice ?? adviceOf(overlap),
  };
}

function isFenced({ late }: WorkOverlap): boolean {
  return late.rejected > 0 && late.stored === 0;
}

/**
 * The evidence and advice for pods that may have an election which the audit log cannot show, as when its policy omits Leases; otherwise
 * null.
 */
function hiddenElectionOf(
  { writer }: WorkOverlap,
  hasLeases: boolean,
): Record<'evidence' | 'advice', string> | null {
  const [lock] = writer.locks.length === 0 ? writer.possibleLocks.names : [];
  if (lock !== undefined)
    return {
      evidence: `One pod at a time wrote ${lock} at a steady pace. It may be their lock, but the log lacks its content.`,
      advice: `See whether ${getCommand(lock)} shows a holderIdentity. If so, these pods elect, and the audit policy must log that object at the level Request to show who led.`,
    };
  if (hasLeases) return null;
  return {
    evidence:
      'The log has no write to any Lease. If its policy leaves Leases out, it hides whether these pods elect.',
    advice:
      'Add the rule `{level: Request, resources: [{group: coordination.k8s.io, resources: [leases]}]}` at the top of the audit policy, and keep Leases in the export.',
  };
}

function writeEvidence({ sign, pods, objects, turns, late, impersonated }: WorkOverlap): readonly string[] {
  const isFormer = sign.cause === 'FormerLeader';
  const stored = `The log has ${countWithNoun(late.stored, 'late write')}.`;
  const did =
    late.stored > 0 ? `wrote ${joinWords(objects)}. ${stored}` : `tried to change ${joinWords(objects)}.`;
  return [
    isFormer && `After that, ${nameOf(sign.terms[0])} still ${did}`,
    turns > 0 &&
      `The pods ${joinWords(pods)} took ${countWithNoun(turns, 'turn')} in writing objects such as ${joinWords(objects)}.`,
    !isFormer &&
      late.stored > 0 &&
      `One pod went on writing after its renewals had stopped, or were rejected. ${stored}`,
    isFormer &&
      impersonated !== null &&
      `Writes were made by impersonation, as ${impersonated}, which no fence covers.`,
    late.rejected > 0 &&
      `The fence rejected ${countWithNoun(late.rejected, late.stored > 0 ? 'other late change' : 'late change')}.`,
    late.unchanged > 0 &&
      `${countWithNoun(late.unchanged, 'update')} of the same resources passed. A fence allows that only if nothing changes, or if it does not select the object.`,
  ].filter((each) => each !== false);
}

function lockEvidence({ cause, terms }: OverlapCause): string {
  switch (cause) {
    case 'FormerLeader':
      return `The pod ${nameOf(terms[0])} last wrote ${terms[0].lock} at ${formatRfc3339Seconds(terms[0].renewedMs)}, and the pod ${nameOf(terms[1])} took it at ${formatRfc3339Seconds(terms[1].fromMs)}.`;
    case 'SharedIdentity': {
      const both = `${joinWords(terms.map(nameOf))} both renewed ${terms[0].lock}`;
      const identity = truncatedIdentity(terms[0].record?.holder ?? null);
      return identity === null
        ? `${both}. The log lacks its content, so check that this Lease is an election, and not a heartbeat that the pods share on purpose.`
        : `${both} as ${identity}.`;
    }
    case 'TwoLocks':
      return `${terms.map((term) => `${nameOf(term)} held ${term.lock}`).join(', and ')}.`;
    case 'StandbyWorks':
      return `${nameOf(terms[0])} held ${terms[0].lock}, and another pod wrote without holding it.`;
    case 'Unknown':
      return `The pods patched ${terms[0].lock} in turn, and the log lacks its content. It is either a heartbeat that they share on purpose, or an election in which they have one identity.`;
    case 'NoElection':
      return 'None of these pods is seen to hold the lock of an election.';
  }
}

function adviceOf(overlap: WorkOverlap): string {
  const { cause, terms, isTwoLeaders } = overlap.sign;
  const stop = 'Make the program stop its work before it gives up the lock, and exit when it loses it.';
  if (isFenced(overlap)) return `Keep the fence. It does not cover work outside the Kubernetes API. ${stop}`;
  const nothingIf = (purpose: string): string => (isTwoLeaders ? '' : `Nothing, if ${purpose}. Otherwise: `);
  const onPurpose =
    'all replicas write these objects on purpose, as Gatekeeper and rotators of certificates do';
  const flag =
    'Turn the election on in every pod. The program’s --help names the flag, which is often --leader-elect or --enable-leader-election.';
  switch (cause) {
    case 'FormerLeader': {
      const prevention = haveOneIdentity(...terms)
        ? ` ${uniqueIdentityAdvice}`
        : fenceAdvice(terms[0], overlap);
      return `${nothingIf('its container had restarted, and standbys write these objects too')}${stop}${prevention}`;
    }
    case 'SharedIdentity':
      return `${uniqueIdentityAdvice} Until then, the policy policies/one-pod-per-identity lets only the first pod keep the lock.`;
    case 'TwoLocks':
      return `${nothingIf('the pods are shards that share these objects on purpose')}Give all pods one lock name, in one namespace. To rename a lock, stop the old pods before the new ones start, as the strategy Recreate does.`;
    case 'StandbyWorks':
      return `${nothingIf(onPurpose)}${flag} Start the work only after the pod has won.${fenceAdvice(terms[0], overlap)}`;
    case 'Unknown':
      return `See whether ${getCommand(terms[0].lock)} shows an acquireTime. If so, it is an election. ${uniqueIdentityAdvice}`;
    case 'NoElection':
      return `${nothingIf(onPurpose)}${flag} If the program has none, run one replica with the strategy Recreate.`;
  }
}

/** Whether two terms have the same holder identity. A fence then cannot tell their pods apart. */
function haveOneIdentity(a: PodTerm, b: PodTerm): boolean {
  return a.record !== null && a.record.holder === b.record?.holder;
}

/** A sentence to append that advises a fence; empty if none would help. It names `fence suggest` only for a lock that it accepts. */
function fenceAdvice(
  term: PodTerm,
  { writer: { fencedMs }, impersonated, hasSeveralLocks }: WorkOverlap,
): string {
  const { kind, namespace, name } = parseLockRef(term.lock);
  const [workload] = possibleWorkloadsOf(term.writer.name);
  if (impersonated !== null) return '';
  if (fencedMs !== null)
    return ` A fence rejected a write of this ServiceAccount at ${formatRfc3339Seconds(fencedMs)}, but not these: check that it is in Deny, and covers them.`;
  if (kind !== 'Lease' || namespace !== term.writer.namespace || isExcludedNamespace(namespace)) return '';
  if (workload === undefined) return '';
  const identity = term.record?.holder ?? null;
  if (identity !== null && !new RegExp(holderIdentityPattern(workload)).test(identity)) return '';
  const effect = `${identity === null ? 'If the holder’s identity begins with its pod’s name, a' : 'A'} fence makes the API server reject such writes`;
  if (hasSeveralLocks) return ` ${effect}. Write it by hand, because these pods hold several locks.`;
  return ` ${effect}: ${inlineStep`lockwarden fence suggest lease/${name} -n ${namespace} --audit-log FILE`}.`;
}

function getCommand(lock: string): string {
  const { kind, namespace, name } = parseLockRef(lock);
  return inlineStep`kubectl get ${kind.toLowerCase()}/${name} -n ${namespace} -o yaml`;
}

function nameOf({ writer }: PodTerm): string {
  return `${writer.namespace}/${writer.name}`;
}
