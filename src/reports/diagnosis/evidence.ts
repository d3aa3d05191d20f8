/**
 * The evidence for a diagnosis. A loss is the end of one holder's term, and a fact is something that happened around it. Logs, audit logs,
 * the cluster and the replicas all produce these, so one classification serves them all.
 *
 * The types are schemas, because replicas write losses and facts into their log, from which they are read again as untrusted input.
 * Locks are named `lease/NAMESPACE/NAME` and pods `NAMESPACE/NAME`. Times are Unix milliseconds.
 */
import { z } from 'zod';
import { lockKindPatterns } from '../../core/kind-names.ts';
import type { Lockout } from '../../enforcement/judge/lockout.ts';
import { printable } from '../../text/print/text.ts';
import { webhookBypassSchema } from '../records/bypass.ts';
import { isPlaceholderLogTimestamp, kubernetesTimestampResolutionMs } from './timing.ts';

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

/** LIMIT: room for a namespace and a name, or for an error of the API server. */
export const evidenceTextMaxLength = 400;

const text = z.string().transform((each) => printable(each, evidenceTextMaxLength));
/** LIMIT: up to the year 9999, so that every time can be printed. */
const ms = z.number().min(0).max(253_402_300_799_000);

const period = { fromMs: ms, toMs: ms };
/** Identifies the process whose log gave the evidence. Older replicas do not write this key, nor the others that have a default. */
const process = text.nullable().default(null);

export const lockLossSchema = z.object({
  lock: z
    .string()
    .regex(new RegExp(`^(${lockKindPatterns.singular})/[^/]+/[^/]+$`))
    .pipe(text),
  holder: text.nullable(),
  pod: text.nullable(),
  /** Whether the pod is known from a token or a lookup, and not guessed from the identity. */
  isPodKnown: z.boolean().optional(),
  process,
  /** The client that wrote the lock. It replaces the holder's name where an audit log has no identities. */
  writer: text.optional(),
  /**
   * These come from the process's own log: its election library (see logs/wordings.ts), its container, and whether it tried to get the lock
   * and never won.
   */
  client: text.optional(),
  container: text.optional(),
  isCandidate: z.boolean().optional(),
  /** Whether the holder's log shows that its process went on as a candidate after the loss. */
  hasStoodAgain: z.boolean().optional(),
  /** A coordinated election had asked the holder to step down. */
  wasAskedToLeave: z.boolean().optional(),
  /** A coordinated election gave the lock to a candidate that never renewed it, and so never led. */
  wasOnlyGranted: z.boolean().optional(),
  /** The pod that owns the lock for as long as the pod exists, as with operator-lib's leader-for-life. */
  owner: text.optional(),
  /** The second pod that renewed under the same identity. */
  otherPod: text.optional(),
  /** A replica's evidence for a shared identity. */
  sharing: text.optional(),
  /**
   * How the term ended.
   * - `released`: the holder released the lock.
   * - `freed`: somebody else released or deleted it.
   * - `taken`: another identity took it while the lease was live.
   * - `expired`: the lease expired.
   * - `paused`: renewals were late, but the lease did not expire.
   * - `gaveUp`: the holder logged that it could not renew.
   * - `replaced`: somebody took the lock, and the end of the term before is not known.
   * - `failing`: the evidence ends while renewals fail.
   * - `blocked`: a candidate's requests for the lock kept failing.
   * - `waiting`: a candidate waits for a holder that does not renew.
   * - `silent`: the holder's writes stopped, and their content is not known.
   * - `shared`: two pods renewed under one identity.
   *
   * INVARIANT: replicas write no ending that an older command does not know. They add a key instead.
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
  /** The last renewal if that is known, else the first sign of the loss. */
  atMs: ms,
  isLastRenewal: z.boolean(),
  /** A time at which the holder is known to have held the lock. */
  heldMs: ms.nullable(),
  leaseMs: ms.nullable(),
  /** The usual time between the holder's renewals. */
  everyMs: ms.nullable(),
  /** Whether the holder is known to renew. A Lease that is written once is a mutex or a timer, and may expire by design. */
  isElection: z.boolean(),
  /** The holder's clock disagrees with the API server's, so the times of its containers may be off as well. */
  isClockOff: z.boolean(),
  releasedMs: ms.nullable(),
  /** The pod that released the lock. `releaser` is set if that is known not to be the holder; a `deleter` has deleted the lock. */
  releaserPod: text.nullable().default(null),
  releaser: z.enum(['lockwarden', 'stranger', 'deleter']).nullable().default(null),
  gaveUpMs: ms.nullable(),
  /** From the first to the last of the failed requests that the process logged in a row. */
  failing: z.object(period).nullable().default(null),
  /** The holder's own log was read, so a failure that is not among the facts did not happen. */
  isLogged: z.boolean(),
  next: z
    .object({
      holder: text.nullable(),
      atMs: ms,
      process: text.nullable().optional(),
      writer: text.optional(),
    })
    .nullable(),
  /** The latest time at which the lock was seen without a leader. */
  vacantMs: ms.nullable(),
});

export type LockLoss = Readonly<z.infer<typeof lockLossSchema>>;

/** Makes a loss from the known keys, with defaults for the rest. Identities are truncated here, because a tenant chooses them. */
export function lockLossWithDefaults(
  known: Pick<LockLoss, 'lock' | 'ending' | 'atMs'> & Partial<LockLoss>,
): LockLoss {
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
 * Whether the holder gave up only after its successor came. A running leader gives up before its lease expires, so this one was frozen, or
 * lost the lock early.
 */
export function hasGivenUpOnlyAfterTakeover({ gaveUpMs, next }: LockLoss): boolean {
  return (
    gaveUpMs !== null &&
    !isPlaceholderLogTimestamp(gaveUpMs) &&
    gaveUpMs > (next?.atMs ?? Infinity) + kubernetesTimestampResolutionMs
  );
}

export function truncatedIdentity(holder: string | null): string | null {
  return holder && printable(holder, evidenceTextMaxLength);
}

export const diagnosisFactSchema = z.discriminatedUnion('kind', [
  /** A request for a lock failed. failure.ts explains `error`. `isAfterRead`: a write, right after a read that succeeded. */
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
      // Only commands find this error, so no older command has to read it in an incident.
      'invalid',
      'conflict',
      'other',
    ]),
    message: text,
  }),
  /** A pod's log shows that it waits for the lock, and perhaps for which holder. Only commands add this. */
  z.object({
    kind: z.literal('stands'),
    atMs: ms,
    lock: text,
    pod: text.nullable(),
    process: text.nullable().optional(),
    waitsFor: text.nullable(),
  }),
  /** A log line shows a fault of etcd, a webhook or the API server. logs/wordings.ts has the patterns. `pod` is null for a saved log. */
  z.object({
    kind: z.literal('sign'),
    atMs: ms,
    about: z.enum(['etcd', 'webhook', 'refused', 'expiredClient']),
    pod: text.nullable(),
    message: text,
  }),
  /** A write ended a live lease, and no replica had allowed it. Only commands add this: older ones could not read it in an incident. */
  webhookBypassSchema.extend({ kind: z.literal('bypass') }),
  /** The kubelet began to kill a container, because its probe had failed. */
  z.object({ kind: z.literal('probeKill'), atMs: ms, pod: text, message: text }),
  /** A replica's observations while the renewal of `lock` was late. meanwhile.ts explains the keys. */
  z.object({
    kind: z.literal('meanwhile'),
    lock: text,
    ...period,
    answerMs: ms,
    peers: z.object({ onTime: ms, late: ms, areLateOnNode: z.boolean() }),
    server: z.object({ queuedIn: text.nullable(), fullLevel: text.nullable(), writeMs: ms }).nullable(),
  }),
  /** A container ended. `isOnly`: the pod has no other that could run the elector. */
  z.object({
    kind: z.literal('ended'),
    atMs: ms,
    pod: text,
    container: text,
    isOnly: z.boolean(),
    exitCode: z.number(),
    reason: text,
    restarts: z.number(),
    memoryLimit: text.nullable(),
  }),
  /** According to the pod's status, all its containers ran throughout the period. */
  z.object({ kind: z.literal('running'), pod: text, ...period }),
  /** The pod was deleted or evicted at `fromMs`, and had until `toMs` to end. */
  z.object({ kind: z.literal('deleted'), pod: text, reason: text, ...period }),
  /** At `toMs`, the last report of the pod's node was from `fromMs`. */
  z.object({ kind: z.literal('node'), pod: text, node: text, leaseMs: ms, ...period }),
  /** A pod of `workload` holds a live lock, which was created at `atMs` (0: not known). `earlierPods` held it before (null: not known). */
  z.object({
    kind: z.literal('holds'),
    atMs: ms,
    workload: text,
    lock: text,
    holderPod: text,
    earlierPods: z.array(text).readonly().nullable(),
    /** When a stored incident saw this. Without it, the fact holds at the end of the evidence. */
    seenMs: ms.optional(),
  }),
  /** A workload was deleted, or wants no pods. abandoned.ts makes the keys of workloads. */
  z.object({ kind: z.literal('gone'), atMs: ms, workload: text, isScaledDown: z.boolean() }),
  /** The API server stored the writes of others, or answered a replica. `isAudited`: it also logged each request that failed. */
  z.object({ kind: z.literal('served'), isAudited: z.boolean(), ...period }),
  /** The API server did not answer a replica, or its audit log has no write to any lock. */
  z.object({ kind: z.literal('outage'), isAudited: z.boolean(), ...period }),
]);

export type DiagnosisFact = Readonly<z.infer<typeof diagnosisFactSchema>>;
export type DiagnosisFactOfKind<Kind extends DiagnosisFact['kind']> = Extract<DiagnosisFact, { kind: Kind }>;

/** Whether a fact is about a candidate's attempt to get or keep a lock. */
export function isFailedRequestOrWaitingFact(
  fact: DiagnosisFact,
): fact is DiagnosisFactOfKind<'failed' | 'stands'> {
  return fact.kind === 'failed' || fact.kind === 'stands';
}

/** Somebody took a lock. */
export interface LockAcquisition {
  readonly lock: string;
  readonly atMs: number;
  readonly holder: string | null;
  readonly pod: string | null;
  readonly process?: string | null;
  /** The term is known to have lasted until then. */
  readonly untilMs?: number;
  /** An election library has reported it. */
  readonly isElection: boolean;
  /** It comes from the log of the process that took the lock. */
  readonly isLogged: boolean;
}

/** Finds in a cluster the pod that held `lock` as `holder` at `heldMs`. `PodIndex` explains the keys of the result. */
export type HolderPodFinder = (
  lock: string,
  holder: string,
  heldMs: number,
) => {
  readonly namespace: string;
  readonly name: string;
  readonly told: 'judged' | 'identity';
  readonly state: 'runs' | 'gone' | 'unknown';
} | null;

/** A lockout (lockwarden rejects candidates while nobody leads), as one replica or one candidate's log has seen it. */
export interface ObservedCandidateLockout extends Pick<
  Lockout,
  'lock' | 'reason' | 'isReleasable' | 'refusedAtMs'
> {
  readonly sinceMs: number;
  /** The last renewal before the lockout, if that is known. */
  readonly renewedAtMs?: number | undefined;
  /** The user or the pod that was rejected; null if its log does not say. */
  readonly candidate: string | null;
  /** Null if the lockout still lasted when its source ended. */
  readonly endedAtMs: number | null;
}

/** The findings of all sources, in any order and with duplicates. */
export interface DiagnosisEvidence {
  readonly losses: LockLoss[];
  readonly facts: DiagnosisFact[];
  readonly acquisitions: LockAcquisition[];
  lockouts?: ObservedCandidateLockout[];
  /** Finds the pod of a holder. Absent unless a cluster was read. */
  findPod?: HolderPodFinder;
}

export function emptyDiagnosisEvidence(): DiagnosisEvidence {
  return { losses: [], facts: [], acquisitions: [] };
}
