/**
 * The evidence from which lockwarden diagnoses why a leader lost its lock. A loss is the end of one holder's term, and a fact is something
 * that happened around that time, such as a failed request. Logs, audit logs, the cluster and the replicas all produce these types, so one
 * classification serves them all.
 *
 * Losses and facts are zod schemas, because they are read back from the replicas' logs as untrusted input. Locks are named
 * `lease/NAMESPACE/NAME`, and pods `NAMESPACE/NAME`. Times are Unix milliseconds.
 */
import * as z from 'zod';
import { passesToReplica } from '../../core/holder/holder-pod.ts';
import { lockKindPatterns } from '../../core/names/kind-names.ts';
import type { Lockout } from '../../features/lockouts/lockout.ts';
import { printable } from '../../text/print/text.ts';
import { bypassSchema } from '../../features/bypasses/bypass.ts';
import { isUndated, roundingMs } from './timing.ts';
import type { HolderPod } from '../../core/locks/durationless-holders.ts';

export const lockLossCauses = [
  'Released',
  'PodDeleted',
  'OutOfMemory',
  'Crashed',
  'HolderStalled',
  'NodeLost',
  'ControlPlaneUnavailable',
  'Throttled',
  'Forbidden',
  'BlockedByAdmission',
  'TakenEarly',
  'NoCandidate',
  'ProbeFailed',
  'BadCertificate',
  'NamespaceMissing',
  'LockMissing',
  'LockDeleted',
  'SharedIdentity',
  'BrokenRecord',
  'InvalidLock',
  'Unknown',
] as const;

export type LockLossCause = (typeof lockLossCauses)[number];

/** LIMIT: enough for a namespace and a name, or for an error of the API server. */
export const evidenceLengthMax = 400;

const text = z.string().transform((each) => printable(each, evidenceLengthMax));
/** LIMIT: up to the year 9999, so that every time can be printed as a date. */
const ms = z.number().min(0).max(253_402_300_799_000);

const period = { fromMs: ms, toMs: ms };
/** The process whose log was read. A stored incident may lack this key, and any other with a default. */
const process = text.nullable().default(null);

export const lockLossSchema = z.object({
  lock: z
    .string()
    .regex(new RegExp(`^(${lockKindPatterns.singular})/[^/]+/[^/]+$`))
    .pipe(text),
  holder: text.nullable(),
  pod: text.nullable(),
  /** Whether `pod` comes from a token or a lookup, and is not guessed from the identity. */
  isPodKnown: z.boolean().optional(),
  process,
  /** The pod, or the user and address, that wrote the lock. Reports show it where an audit log lacks the identity. */
  writer: text.optional(),
  /** From the process's own log: its election library (see logs/wordings.ts), its container, and whether it tried and never won. */
  client: text.optional(),
  container: text.optional(),
  isCandidate: z.boolean().optional(),
  /** Whether the holder's log shows that the same process became a candidate again after the loss. */
  hasStoodAgain: z.boolean().optional(),
  /** Whether coordinated leader election had asked the holder to step down, by setting preferredHolder. */
  wasAskedToLeave: z.boolean().optional(),
  /** Whether coordinated leader election gave the lock to a candidate that never renewed it, and so never led. */
  wasOnlyGranted: z.boolean().optional(),
  /** If a candidate waits for a leader-for-life lock, as with operator-lib: the pod that owns the lock for as long as it exists. */
  owner: text.optional(),
  /** The second pod that renewed under the holder's identity. */
  otherPod: text.optional(),
  /** A replica's description of its evidence that several processes use the identity. */
  sharing: text.optional(),
  /**
   * How the holder's term ended, or what else went wrong with the lock.
   * - `released`: the holder released the lock.
   * - `freed`: somebody else released or deleted the lock.
   * - `taken`: another identity took the lock before the lease expired.
   * - `expired`: the lease expired.
   * - `paused`: renewals were late, but the lease is not known to have expired.
   * - `gaveUp`: the holder logged that it could not renew.
   * - `replaced`: somebody took the lock, and it is not known how the previous term ended.
   * - `failing`: the evidence ends while renewals fail.
   * - `blocked`: a candidate's requests for the lock kept failing.
   * - `waiting`: a candidate waits for a holder that does not renew.
   * - `silent`: the holder's writes stopped, and their content is not known.
   * - `shared`: two pods renewed under one identity.
   *
   * INVARIANT: replicas write no value here that an older CLI does not know. New information goes into a new key instead.
   */
  ending: z.enum([
    'released',
    'freed',
    'taken',
    'expired',
    'paused',
    'gaveUp',
    'replaced',
    'failing',
    'blocked',
    'waiting',
    'silent',
    'shared',
  ]),
  /** The holder's last renewal if that is known; otherwise the earliest evidence of the loss. */
  atMs: ms,
  isLastRenewal: z.boolean(),
  /** A time at which the holder is known to have still held the lock. */
  heldMs: ms.nullable(),
  leaseMs: ms.nullable(),
  /** The usual interval between renewals; null if it is not known. */
  everyMs: ms.nullable(),
  /** Whether the holder is known to renew. A Lease that is written only once is a mutex or a timer, and may expire by design. */
  isElection: z.boolean(),
  /** Whether the holder's clock disagrees with the API server's, so that the times in its pod's status may be wrong too. */
  isClockOff: z.boolean(),
  releasedMs: ms.nullable(),
  /** How long the holder had held the lock when it released it. */
  termMs: ms.optional(),
  /** The pod that released or deleted the lock, if it is known. */
  releaserPod: text.nullable().default(null),
  /** Who freed the lock, if not the holder: lockwarden, another client (`stranger`), or a deletion. */
  releaser: z.enum(['lockwarden', 'stranger', 'deleter']).nullable().default(null),
  /** Who ran `lockwarden release`, and why. */
  releaseNote: text.optional(),
  /** When the holder logged that it could not renew, and stopped leading. */
  gaveUpMs: ms.nullable(),
  /** From the first to the last of the consecutive failed requests, in the process's log or an audit log. */
  failing: z.object(period).nullable().default(null),
  /** Whether the holder's own log was read, so that all its failed requests are known. */
  isLogged: z.boolean(),
  /** The next holder, and when it took the lock; null if none is known. */
  next: z
    .object({
      holder: text.nullable(),
      atMs: ms,
      process: text.nullable().optional(),
      writer: text.optional(),
    })
    .nullable(),
  /** When the lock was last seen vacant: without a leader, whether it was free or its lease had expired. */
  vacantMs: ms.nullable(),
});

/** The end of one holder's term, or another failure of an election, such as a blocked candidate. It does not yet have a cause. */
export type LockLoss = Readonly<z.infer<typeof lockLossSchema>>;

/** Whether the holder's own pod wrote another pod of its workload into the live lock. */
export function wasHandedOnByHolder({ ending, releaser, holder, next }: LockLoss): boolean {
  const [namespace = '', name = ''] = next?.writer?.split('/') ?? [];
  if (ending !== 'taken' || releaser !== null) return false;
  return passesToReplica({ namespace, name, uid: '' }, holder ?? '', next?.holder ?? '');
}

/** Builds a loss from the fields that are known. Truncates the identities, because any tenant can make them arbitrarily long. */
export function newLoss(known: Pick<LockLoss, 'lock' | 'ending' | 'atMs'> & Partial<LockLoss>): LockLoss {
  const { holder = null, next = null } = known;
  return {
    pod: null,
    process: null,
    isLastRenewal: false,
    heldMs: null,
    leaseMs: null,
    everyMs: null,
    isElection: false,
    isClockOff: false,
    releasedMs: null,
    releaserPod: null,
    releaser: null,
    gaveUpMs: null,
    failing: null,
    isLogged: false,
    vacantMs: null,
    ...known,
    holder: truncatedIdentity(holder),
    next: next && { ...next, holder: truncatedIdentity(next.holder) },
  };
}

/**
 * Whether the holder gave up only after another had taken the lock. A running leader gives up before its lease expires, so such a holder
 * was frozen, or its lock was stolen.
 */
export function gaveUpAfterTakeover({ gaveUpMs, next }: LockLoss): boolean {
  return gaveUpMs !== null && !isUndated(gaveUpMs) && gaveUpMs > (next?.atMs ?? Infinity) + roundingMs;
}

export function truncatedIdentity(holder: string | null): string | null {
  return holder && printable(holder, evidenceLengthMax);
}

export const diagnosisFactSchema = z.discriminatedUnion('kind', [
  /** A request for a lock failed. failure.ts explains `error`. `isAfterRead` marks a write right after a successful read. */
  z.object({
    kind: z.literal('failed'),
    atMs: ms,
    lock: text,
    pod: text.nullable(),
    process,
    isHolder: z.boolean(),
    isRead: z.boolean(),
    isAfterRead: z.boolean().default(false),
    isAudited: z.boolean(),
    error: z.enum([
      'forbidden',
      'unauthorized',
      'admission',
      'throttled',
      'limiter',
      'unavailable',
      'refused',
      'noAnswer',
      'certificate',
      'noNamespace',
      'noLock',
      'brokenRecord',
      // Only the CLI produces `invalid`, because an older CLI could not parse it in a replica's log.
      'invalid',
      'conflict',
      'other',
    ]),
    message: text,
    /** The rule that rejected the request, if lockwarden's own record tells of it. */
    reason: text.optional(),
  }),
  /** A pod's log shows that it waits for the lock. Only the CLI produces this. */
  z.object({
    kind: z.literal('stands'),
    atMs: ms,
    lock: text,
    pod: text.nullable(),
    process: text.nullable().optional(),
    waitsFor: text.nullable(),
  }),
  /** A log line shows a fault of etcd, a webhook or the API server (see logs/wordings.ts). `pod` is null for a log file. */
  z.object({
    kind: z.literal('sign'),
    atMs: ms,
    about: z.enum(['etcd', 'webhook', 'refused', 'expiredClient']),
    pod: text.nullable(),
    message: text,
  }),
  /** A write ended an unexpired lease although no replica had allowed it. */
  bypassSchema.extend({ kind: z.literal('bypass') }),
  /** The kubelet began to kill a container, because its liveness or startup probe had failed. */
  z.object({ kind: z.literal('probeKill'), atMs: ms, pod: text, message: text }),
  /**
   * The control plane's health, as a replica measured it while the renewal of `lock` was late. `answerMs` is how long its reads took, and
   * `peers` counts the other leaders. Only older logs have `server` (see meanwhile.ts).
   */
  z.object({
    kind: z.literal('meanwhile'),
    lock: text,
    ...period,
    answerMs: ms,
    peers: z.object({ onTime: ms, late: ms, areLateOnNode: z.boolean() }),
    server: z.object({ queuedIn: text.nullable(), fullLevel: text.nullable(), writeMs: ms }).nullable(),
  }),
  /** A container terminated. `isOnly` means that the pod has no other container that could be running the election. */
  z.object({
    kind: z.literal('ended'),
    atMs: ms,
    pod: text,
    container: text,
    isOnly: z.boolean(),
    /** Whether the whole pod has succeeded. */
    hasCompleted: z.boolean().optional(),
    exitCode: z.number(),
    reason: text,
    restarts: z.number(),
    memoryLimit: text.nullable(),
  }),
  /** A pod's status shows that all its containers ran without a restart from `fromMs` to `toMs`. */
  z.object({ kind: z.literal('running'), pod: text, ...period }),
  /** A pod was deleted or evicted at `fromMs`, with a grace period that lasted until `toMs`. */
  z.object({ kind: z.literal('deleted'), pod: text, reason: text, ...period }),
  /** When the Lease of the pod's node was read at `toMs`, the kubelet had last renewed it at `fromMs`. */
  z.object({ kind: z.literal('node'), pod: text, node: text, leaseMs: ms, ...period }),
  /**
   * A pod of `workload` holds an unexpired lock. `atMs` is when the lock was created (0 if unknown), and `earlierPods` are the previous
   * holders (null if unknown).
   */
  z.object({
    kind: z.literal('holds'),
    atMs: ms,
    workload: text,
    lock: text,
    holderPod: text,
    earlierPods: z.array(text).readonly().nullable(),
    /** When a replica saw this, if the fact comes from its earlier report. Otherwise it holds at the end of the diagnosed period. */
    seenMs: ms.optional(),
  }),
  /** How many pods the last holder's workload has, or is to have, that could take `lock`. A replica counts at most two. */
  z.object({ kind: z.literal('candidates'), atMs: ms, lock: text, count: z.number() }),
  /** A workload was deleted or scaled to zero. `workload` is `KIND/NAMESPACE/NAME`, as workloads.ts builds it. */
  z.object({ kind: z.literal('gone'), atMs: ms, workload: text, isScaledDown: z.boolean() }),
  /**
   * The API server stored other clients' writes, or answered a replica. `isAudited`: an audit log covers the period, so every failed
   * request that reached the API server is known.
   */
  z.object({ kind: z.literal('served'), isAudited: z.boolean(), ...period }),
  /** The API server did not answer a replica, or its audit log has no write to any lock. */
  z.object({ kind: z.literal('outage'), isAudited: z.boolean(), ...period }),
]);

/** Something that happened around a loss, such as a failed request or the end of a container. */
export type DiagnosisFact = Readonly<z.infer<typeof diagnosisFactSchema>>;
export type DiagnosisFactOfKind<Kind extends DiagnosisFact['kind']> = Extract<DiagnosisFact, { kind: Kind }>;

/** Whether the fact is about a candidate's attempt to get or keep a lock. */
export function isCandidateFact(fact: DiagnosisFact): fact is DiagnosisFactOfKind<'failed' | 'stands'> {
  return fact.kind === 'failed' || fact.kind === 'stands';
}

export interface LockAcquisition {
  readonly lock: string;
  readonly atMs: number;
  readonly holder: string | null;
  readonly pod: string | null;
  readonly process?: string | null;
  /** Until when the new holder is known to have kept the lock. */
  readonly untilMs?: number;
  /** Whether it is known to be part of an election, as when an election library reported it. */
  readonly isElection: boolean;
  /** Whether it comes from the new holder's own log. */
  readonly isLogged: boolean;
  /** Whether it is only known that the webhook allowed the write, and not that it was stored. */
  readonly mayHaveFailed?: boolean;
}

/**
 * Looks up the pod that held `lock` as `holder` at `heldMs`. `told` is `judged` if the webhook saw the pod's token, and `identity` if only
 * the identity points to it.
 */
export type HolderPodFinder = (lock: string, holder: string, heldMs: number) => HolderPod | null;

/** A lockout, in which lockwarden rejects candidates while nobody leads, as one replica or one candidate's log reports it. */
export interface ObservedLockout extends Pick<Lockout, 'lock' | 'reason' | 'isReleasable' | 'refusedAtMs'> {
  readonly sinceMs: number;
  /** The last renewal before the lockout, if it is known. */
  readonly renewedAtMs?: number | undefined;
  /** The rejected user or pod; null if the log does not name it. */
  readonly candidate: string | null;
  /** When the lockout ended; null if it lasted until the end of the log or report. */
  readonly endedAtMs: number | null;
}

/** Everything that a diagnosis has collected. The lists are unsorted, and may have duplicates. */
export interface DiagnosisEvidence {
  readonly losses: LockLoss[];
  readonly facts: DiagnosisFact[];
  readonly acquisitions: LockAcquisition[];
  lockouts?: ObservedLockout[];
  /** Looks up the pods of holders. Absent unless the evidence was read from a cluster. */
  findPod?: HolderPodFinder;
}

export function emptyEvidence(): DiagnosisEvidence {
  return { losses: [], facts: [], acquisitions: [] };
}
