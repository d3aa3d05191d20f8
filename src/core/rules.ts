/**
 * The rules, and the table of the rules that apply to each transition. A transition without an entry does not compile. docs/semantics.md
 * describes each clause.
 */
import { skewed, staleRenewTime } from './clock-rules.ts';
import { awaitsProcess, isPermitted, lengthens, reusesDeletedHolder, type Context } from './context.ts';
import { mayBeLive } from './expiry.ts';
import type { Finding, Rule } from './finding.ts';
import { isSystemDeleter, hasAnotherIdentity, isOfOnePod } from './identity.ts';
import { seconds } from './message.ts';
import { conditionsNotMet, forbiddenCandidate, holderMismatch, outOfBounds } from './policy-rules.ts';
import { findFalsifiedStamps, findPlantedEntries, restoresEntries } from './tampering.ts';
import type { Transition } from './transition.ts';

const prematureTakeover: Rule = ({ expiry, before }) => {
  switch (expiry.verdict) {
    case 'live':
      return { clause: 'U15', reason: 'PrematureTakeover', detail: '' };
    case 'doubt':
      return { clause: 'U13', reason: 'UncertainExpiry', detail: '' };
    case 'untimed':
      // Some programs use Leases as a name registry, or as locks that never expire. Those are not elections.
      if (before?.leaseDurationMs == null && before?.renewTime == null) return null;
      return { clause: 'U12', reason: 'UntimedRecord', detail: 'its holder promised no time' };
    case 'free':
    case 'expired':
      return null;
  }
};

const prematureRecreation: Rule = (context) => {
  const { predecessor, predecessorRelation, facts, transition } = context;
  if (!mayBeLive(predecessor)) return null;
  const clause = transition === 'create-held' ? 'C3' : 'U3';
  if (facts.bindings.holderProcess === 'ended' || awaitsProcess(context)) return null;
  if (reusesDeletedHolder(context)) {
    if (predecessor.verdict === 'doubt' || predecessorRelation !== 'foreign') return null;
    return {
      clause,
      reason: 'PrematureRecreation',
      detail: "in its holder's name, by another pod than its holder's",
    };
  }
  if (predecessor.verdict === 'doubt')
    return { clause, reason: 'UncertainExpiry', detail: 'it was deleted while held' };
  const { attribution = 'unknown' } = facts.tombstone ?? {};
  if (
    attribution === 'other' ||
    (attribution === 'suspected' && facts.bindings.holderProcess === 'running')
  ) {
    const isEmptied = facts.tombstone?.state.uid === context.write.before?.uid;
    const detail = isEmptied ? 'another pod had released it, or cut its lease short' : '';
    return { clause, reason: 'PrematureRecreation', detail };
  }
  return { clause, reason: 'PrematureRecreation', detail: 'who deleted it is not known', atMost: 'Warn' };
};

const strippedTiming: Rule = ({ expiry: { verdict } }) => {
  if (verdict === 'live') return { clause: 'U7', reason: 'StrippedTiming', detail: '' };
  if (verdict === 'doubt')
    return { clause: 'U7', reason: 'UncertainExpiry', detail: 'its timing is removed' };
  return null;
};

const strippedRecord: Rule = ({ expiry, write }) => {
  const reading = write.after?.reading;
  const detail = reading?.kind === 'unreadable' ? reading.why : 'the record is gone';
  if (expiry.verdict === 'live') return { clause: 'U16', reason: 'StrippedRecord', detail };
  if (expiry.verdict === 'doubt') return { clause: 'U16', reason: 'UncertainExpiry', detail };
  return null;
};

const unreadableRecord: Rule = ({ write }) => {
  const reading = write.after?.reading;
  if (reading?.kind === 'unreadable')
    return { clause: 'U17', reason: 'UnreadableRecord', detail: reading.why };
  return null;
};

const foreignRelease: Rule = (context) => {
  const { expiry, relation, transition, facts, write } = context;
  if (expiry.verdict !== 'live' || relation === 'own') return null;
  const clause = transition === 'release' ? 'U11' : 'U6';
  const { holderProcess, holderPod } = facts.bindings;
  if (relation === 'foreign') {
    const detail =
      holderProcess === 'abandoned' ? "the holder's pod was deleted, but its process may run on" : '';
    return { clause, reason: 'ForeignRelease', detail };
  }
  // An exempt person is never refused, so the process need not be looked up; but the release is recorded, as a takeover is.
  // An exempt control plane component may also release its own lock. Such locks have no known holder pod.
  const { username, pod } = write.requester;
  const isPerson = pod === null && (holderPod !== null || !username.startsWith('system:'));
  if (isPermitted(context) && isPerson && holderProcess !== 'ended')
    return { clause, reason: 'ForeignRelease', detail: '' };
  if (holderProcess !== 'unknown') return null;
  return {
    clause,
    reason: 'ForeignRelease',
    detail: "whether the holder's process still runs is not known",
    atMost: 'Warn',
  };
};

const foreignRenewal: Rule = (context) => {
  const { expiry, relation, facts, before, write } = context;
  if (expiry.verdict !== 'live' || relation === 'own') return null;
  const { requesterSuperseded, holderPod } = facts.bindings;
  const holder = before?.holder ?? '';
  if (relation === 'foreign') {
    if (hasAnotherIdentity(holder, write.requester, facts.bindings))
      return { clause: 'U8', reason: 'ForeignRenewal', detail: '' };
    if (lengthens(context))
      return { clause: 'U8', reason: 'ForeignRenewal', detail: 'it would also lengthen the lease' };
  }
  if (!requesterSuperseded || holderPod === null) return null;
  const detail = `pod ${holderPod.name} goes by the same identity`;
  if (relation === 'foreign') return { clause: 'U8', reason: 'DuplicateIdentity', detail };
  // An identity not tied to one pod only warns: it may name a component, node or job, or two indistinguishable candidates.
  return isOfOnePod(holder, holderPod)
    ? null
    : { clause: 'U8', reason: 'DuplicateIdentity', detail, atMost: 'Warn' };
};

const liveLockDeleted: Rule = ({ expiry, relation, write, settings }) => {
  if (expiry.verdict !== 'live' || relation === 'own') return null;
  if (write.before?.terminating === true) return null;
  const detail = relation === 'foreign' ? "by another pod than its holder's" : '';
  if (settings.deletion === 'Deny') return { clause: 'D4', reason: 'LiveLockDeleted', detail };
  return { clause: 'D4', reason: 'LiveLockDeleted', detail, atMost: 'Audit' };
};

const planted: Rule = (context) => (restoresEntries(context) ? null : findPlantedEntries(context.write));

const falsified: Rule = (context) => {
  const { write, expiry, settings } = context;
  if (!mayBeLive(expiry) || restoresEntries(context)) return null;
  return findFalsifiedStamps(write, settings.toleranceMs);
};

const backward: Rule = ({ before, after }) => {
  const then = before?.renewTime?.at ?? null;
  const now = after?.renewTime?.at ?? null;
  if (then === null || now === null || now >= then) return null;
  return { clause: 'W2', reason: 'RenewTimeBackward', detail: `by ${seconds(then - now)}` };
};

const oddTransitions: Rule = ({ before, after, transition }) => {
  const then = before?.transitions ?? null;
  const now = after?.transitions ?? null;
  // Many clients never write the count, and one that is absent is not odd.
  if (then === null || now === null) return null;
  const expected = transition === 'takeover' || transition === 'acquire' ? then + 1 : then;
  return now === expected
    ? null
    : { clause: 'W3', reason: 'TransitionsOdd', detail: `${then} becomes ${now}` };
};

const acquireTimeChanged: Rule = ({ before, after }) =>
  before?.acquireTime?.raw === after?.acquireTime?.raw
    ? null
    : { clause: 'W4', reason: 'AcquireTimeChanged', detail: '' };

/** P1 for a renewal that lengthens the lease. */
const newDurationOutOfBounds: Rule = (context) => (lengthens(context) ? outOfBounds(context) : null);

const anyUpdate: readonly Rule[] = [planted, falsified];
const taking: readonly Rule[] = [outOfBounds, forbiddenCandidate, holderMismatch, conditionsNotMet];

const rulesOf: Readonly<Record<Transition, readonly Rule[]>> = {
  'create-free': [planted, unreadableRecord, conditionsNotMet],
  'create-held': [planted, prematureRecreation, staleRenewTime, skewed, ...taking],
  unchanged: anyUpdate,
  unheld: anyUpdate,
  acquire: [...anyUpdate, prematureRecreation, staleRenewTime, skewed, oddTransitions, ...taking],
  renew: [
    ...anyUpdate,
    foreignRenewal,
    skewed,
    backward,
    oddTransitions,
    acquireTimeChanged,
    newDurationOutOfBounds,
  ],
  shorten: [...anyUpdate, foreignRelease, conditionsNotMet],
  'strip-timing': [...anyUpdate, strippedTiming, conditionsNotMet],
  'strip-record': [...anyUpdate, strippedRecord, unreadableRecord, conditionsNotMet],
  release: [...anyUpdate, foreignRelease, conditionsNotMet],
  takeover: [
    ...anyUpdate,
    prematureTakeover,
    prematureRecreation,
    staleRenewTime,
    skewed,
    oddTransitions,
    ...taking,
  ],
  delete: [liveLockDeleted, conditionsNotMet],
};

/** Runs the rules of the write's transition in order. System deletions skip them, or deleting a namespace could hang forever. */
export function findings(context: Context): readonly Finding[] {
  if (context.transition === 'delete' && isSystemDeleter(context.write.requester)) return [];
  const found: Finding[] = [];
  for (const rule of rulesOf[context.transition]) {
    const finding = rule(context);
    if (finding !== null) found.push(finding);
  }
  return found;
}
