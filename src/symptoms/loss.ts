/**
 * A lock's loss of its leader, as replicas store it in their logs, in Events and in the summary. A loss is the end of one holder's term, and
 * a fact is something that happened around that time, such as a failed request. The diagnosis writes and explains them, and `review` reads
 * from them which writes were stored.
 *
 * They are zod schemas, because they are read back as untrusted input. Locks are named `lease/NAMESPACE/NAME`, and pods `NAMESPACE/NAME`.
 * Times are Unix milliseconds.
 */
import * as z from 'zod';
import { lockKindPatterns } from '../core/names/kind-names.ts';
import { printable } from '../text/print/text.ts';
import { bypassSchema } from '../features/bypasses/bypass.ts';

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
  /** The user who deleted or emptied the lock, if that was not the holder and is known. */
  freedBy: text.optional(),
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
  /**
   * How many pods the last holder's workload has, or is to have, that could take `lock`. A replica counts at most two. With
   * `isRejected`, it is instead a candidate of any workload, which lockwarden rejected at `atMs`.
   */
  z.object({
    kind: z.literal('candidates'),
    atMs: ms,
    lock: text,
    count: z.number(),
    isRejected: z.boolean().optional(),
  }),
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

/** Why a lock seems abandoned, if nothing is known of its workload. */
export const noKnownCandidate = 'no pod is known to want it';

/** A loss with its cause, as far as reports other than `diagnose` show it. Times are RFC 3339; unknown values are null. */
export interface ExplainedLoss {
  readonly cause: LockLossCause;
  /** When the holder stopped leading: its last renewal, if it gave up or froze. In 1970 for a log without timestamps. */
  readonly time: string;
  readonly holder: string | null;
  /** The holder's pod as `NAMESPACE/NAME`, or only the name if a log file does not tell the namespace. */
  readonly pod: string | null;
  /** When the lock had a leader again. */
  readonly ledAgain: string | null;
  readonly leaderlessMs: number | null;
  /** Whether the lock still had no leader when it was last observed. */
  readonly ongoing: boolean;
  /** What was observed, in sentences. This and `advice` are for people, and their wording may change between versions. */
  readonly evidence: readonly string[];
  readonly advice: string;
}
