/** Puts an overlap into words: its evidence, and its cure. Pure. */
import { describedLock } from '../../../core/lock.ts';
import { shellWord } from '../../../text/print/shell.ts';
import { counted, instant, listed } from '../../../text/print/words.ts';
import { ownIdentity } from '../advice.ts';
import { cutIdentity } from '../evidence.ts';
import type { Overlap, Sign } from './overlaps.ts';
import type { Term } from './terms.ts';

/** docs/diagnose.md describes the keys. Times are RFC 3339. */
export interface ConcurrentWork {
  readonly cause: Sign['cause'] | 'Unknown';
  readonly isTwoLeaders: boolean;
  readonly user: string;
  readonly pods: readonly string[];
  readonly locks: readonly string[];
  readonly objects: readonly string[];
  readonly first: string;
  readonly last: string;
  readonly evidence: readonly string[];
  readonly advice: string;
}

const logLeases =
  'Add the rule `{level: Request, resources: [{group: coordination.k8s.io, resources: [leases]}]}` at the top of the audit policy, and keep Leases in the export.';

/** `hasLeases`: the log has a write to any Lease. */
export function concurrentWorkOf(overlap: Overlap, hasLeases: boolean): ConcurrentWork {
  const { sign, user, pods, objects, fromMs, toMs } = overlap;
  const [locks, writes] = [lockEvidence(sign, hasLeases), writeEvidence(overlap)];
  const isUnknown = sign.cause === 'NoElection' && !hasLeases;
  return {
    cause: isUnknown ? 'Unknown' : sign.cause,
    isTwoLeaders: sign.isTwoLeaders,
    user,
    pods,
    locks: [...new Set(sign.terms.map(({ lock }) => lock))],
    objects,
    first: new Date(fromMs).toISOString(),
    last: new Date(toMs).toISOString(),
    evidence: sign.cause === 'FormerLeader' ? [locks, ...writes] : [...writes, locks],
    advice: isUnknown ? logLeases : adviceOf(sign),
  };
}

function writeEvidence({ sign, pods, objects, turns, lateWrites }: Overlap): readonly string[] {
  const late = `The log has ${counted(lateWrites, 'late write')}.`;
  if (sign.cause === 'FormerLeader')
    return [`After that, ${nameOf(sign.terms[0])} still wrote ${listed(objects)}. ${late}`];
  return [
    turns > 0 &&
      `The pods ${listed(pods)} took ${counted(turns, 'turn')} in writing objects such as ${listed(objects)}.`,
    lateWrites > 0 && `One pod went on writing after its renewals had stopped, or were refused. ${late}`,
  ].filter((each) => each !== false);
}

function lockEvidence({ cause, terms }: Sign, hasLeases: boolean): string {
  switch (cause) {
    case 'FormerLeader':
      return `The pod ${nameOf(terms[0])} last wrote ${terms[0].lock} at ${instant(terms[0].renewedMs)}, and the pod ${nameOf(terms[1])} took it at ${instant(terms[1].fromMs)}.`;
    case 'SharedIdentity': {
      const both = `${listed(terms.map(nameOf))} both renewed ${terms[0].lock}`;
      const identity = cutIdentity(terms[0].record?.holder ?? null);
      return identity === null
        ? `${both}. The log lacks its content, so check that this Lease is an election, and not a heartbeat that the pods share on purpose.`
        : `${both} as ${identity}.`;
    }
    case 'TwoLocks':
      return `${terms.map((term) => `${nameOf(term)} held ${term.lock}`).join(', and ')}.`;
    case 'StandbyWorks':
      return `${nameOf(terms[0])} held ${terms[0].lock}, and another pod wrote without holding it.`;
    case 'NoElection':
      return hasLeases
        ? 'None of these pods is seen to hold the lock of an election.'
        : 'The log has no write to any Lease. If its policy leaves Leases out, it hides whether these pods elect.';
  }
}

function adviceOf({ cause, terms, isTwoLeaders }: Sign): string {
  const unless = (purpose: string): string => (isTwoLeaders ? '' : `Nothing, if ${purpose}. Otherwise: `);
  const onPurpose =
    'all replicas write these objects on purpose, as Gatekeeper and rotators of certificates do';
  const flag = 'Turn the election on in every pod; the flag is often --leader-elect.';
  switch (cause) {
    case 'FormerLeader':
      return `${unless('its container had restarted, and standbys write these objects too')}Make the program stop its work before it gives up the lock, and exit when it loses it.${haveOneIdentity(...terms) ? ` ${ownIdentity}` : fenceFor(terms[0])}`;
    case 'SharedIdentity':
      return `${ownIdentity} Until then, the policy policies/one-pod-per-identity lets only the first pod keep the lock.`;
    case 'TwoLocks':
      return `${unless('the pods are shards that share these objects on purpose')}Give all pods one lock name, in one namespace. To rename a lock, stop the old pods before the new ones start, as the strategy Recreate does.`;
    case 'StandbyWorks':
      return `${unless(onPurpose)}${flag} Start the work only after the pod has won.${fenceFor(terms[0])}`;
    case 'NoElection':
      return `${unless(onPurpose)}${flag} If the program has none, run one replica with the strategy Recreate.`;
  }
}

/** A fence cannot tell such pods apart. */
function haveOneIdentity(a: Term, b: Term): boolean {
  return a.record !== null && a.record.holder === b.record?.holder;
}

function fenceFor({ lock }: Term): string {
  const { kind, namespace, name } = describedLock(lock);
  const command = `lockwarden fence suggest ${shellWord(`lease/${name}`)} -n ${shellWord(namespace)} --audit-log FILE`;
  return kind === 'Lease' ? ` A fence makes the API server refuse such writes: \`${command}\`.` : '';
}

function nameOf({ pod }: Term): string {
  return `${pod.namespace}/${pod.name}`;
}
