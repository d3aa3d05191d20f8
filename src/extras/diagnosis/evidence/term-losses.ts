/** Turns the ends of terms into the losses that replicas store and the CLI diagnoses. Pure. */
import { printable } from '../../../text/print/text.ts';
import { releaseEndingOf, type TermChange } from '../../../history/change.ts';
import { isElection } from '../../../history/election.ts';
import type { AuditedClient } from '../../../history/event.ts';
import {
  hasTermExpired,
  mayBeLivenessLease,
  steadyRenewalIntervalMs,
  type LeadershipTerm,
} from '../../../history/term.ts';
import { newLoss } from './evidence.ts';
import { evidenceLengthMax, type LockLoss } from '../../../symptoms/loss.ts';

/** The loss that a change of terms means; null if no leader was lost. A shared identity is recorded only once, when it first shows. */
export function lossFromChange(lock: string, { how, from, to, atMs }: TermChange): LockLoss | null {
  if (how === 'passed') return null;
  if (how === 'shared')
    return from.isShared || mayBeLivenessLease(to) ? null : sharedLoss(lock, to, from, atMs);
  const holder = to.record?.holder ?? null;
  // If two pods use one identity, only their tokens show that another has taken over.
  const before = clientPodName(from.client);
  const after = clientPodName(to.client);
  const isSameIdentity = holder !== null && holder === from.record?.holder;
  const isOtherPod = isSameIdentity && before !== null && after !== null && before !== after;
  const namesWriter = holder === null || isOtherPod || (how === 'taken' && after !== null);
  const next = {
    holder,
    atMs,
    ...(namesWriter && { writer: describeClient(to.client) }),
  };
  return newLoss({
    ...lossFromTerm(lock, isOtherPod ? { ...from, pod: before } : from, how),
    next,
  });
}

/** The loss of a lock that was released or has expired, and that nobody has taken by `nowMs`; otherwise null. */
export function lossIfLeaderless(lock: string, term: LeadershipTerm, nowMs: number): LockLoss | null {
  const { release, record, leaseMs } = term;
  if (leaseMs === Infinity || (release === null && !hasTermExpired(term, nowMs))) return null;
  const unrenewed = record === null ? 'silent' : 'expired';
  const ending = release === null ? unrenewed : releaseEndingOf(term);
  return { ...lossFromTerm(lock, term, ending), vacantMs: nowMs };
}

const releasers = {
  holder: null,
  lockwarden: 'lockwarden',
  person: 'stranger',
  stranger: 'stranger',
  deleter: 'deleter',
} as const;

export function lossFromTerm(lock: string, term: LeadershipTerm, ending: LockLoss['ending']): LockLoss {
  const { record, pod, renewedMs, isClockOff, release } = term;
  const termMs = (record?.renewTime?.at ?? NaN) - (record?.acquireTime?.at ?? NaN);
  return newLoss({
    lock,
    ending,
    holder: record?.holder ?? null,
    pod,
    ...(pod !== null && { isPodKnown: true }),
    ...(record === null && { writer: describeClient(term.client) }),
    ...(term.wasAskedToLeave && !term.hasIgnoredRequest && { wasAskedToLeave: true }),
    ...(wasOnlyGranted(term) && { wasOnlyGranted: true }),
    leaseMs: record?.leaseDurationMs ?? null,
    atMs: renewedMs,
    heldMs: renewedMs,
    isLastRenewal: ending !== 'replaced' && release?.isNext !== false,
    everyMs: steadyRenewalIntervalMs(term),
    isElection: isElection(term),
    isClockOff,
    releasedMs: release && term.endedMs,
    ...(ending === 'released' && termMs >= 0 && { termMs }),
    releaser: releasers[release?.by ?? 'holder'],
    ...(release?.user !== undefined &&
      release.by !== 'holder' && { freedBy: printable(release.user, evidenceLengthMax) }),
  });
}

/**
 * Whether a coordinated election gave the lock to a candidate that never renewed it. In such an election, kube-apiserver makes the first
 * write of a term.
 */
function wasOnlyGranted({ writes, fromMs, client }: LeadershipTerm): boolean {
  return writes === 1 && fromMs !== -Infinity && client?.agent.startsWith('kube-apiserver/') === true;
}

function sharedLoss(lock: string, term: LeadershipTerm, other: LeadershipTerm, atMs: number): LockLoss {
  const known =
    term.record === null ? { writer: describeClient(term.client) } : { holder: term.record.holder };
  const pods = {
    pod: clientPodName(term.client),
    otherPod: describeClient(other.client),
  };
  return newLoss({ lock, ending: 'shared', atMs, isElection: true, ...pods, ...known });
}

export function clientPodName(client: AuditedClient | null): string | null {
  return client?.pod == null ? null : `${client.pod.namespace}/${client.pod.name}`;
}

/** Names a client for a report: its pod, or else its user and address. */
export function describeClient(client: AuditedClient | null): string {
  const { user = '', address = '' } = client ?? {};
  return printable(
    clientPodName(client) ?? (address === '' ? user : `${user} at ${address}`),
    evidenceLengthMax,
  );
}
