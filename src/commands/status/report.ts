/** Builds the report of `lockwarden status`: whether a cluster's locks are protected against theft, and what is wrong. Pure. */
import { describeLock, lockKinds } from '../../core/lock.ts';
import type { ReplicaTaskFailure } from '../../webhook/replica/tasks.ts';
import type { Suspension } from '../../webhook/judge/suspension.ts';
import { describeBypass } from '../../features/bypasses/bypass.ts';
import { formatRfc3339Seconds } from '../../text/print/words.ts';
import { findingCodes, needsAttention, type FindingCode } from '../../inspect/locks/finding-codes.ts';
import { certsFactsOf } from '../certs/facts.ts';
import { certsStatusOf as certificatesOf } from '../certs/report.ts';
import {
  assessCluster,
  type ClusterAssessment,
  type ProtectionVerdict,
} from '../../inspect/cluster/checks/assessment.ts';
import { recentBypassesIn } from '../../inspect/cluster/checks/causes.ts';
import { slowestServerMs } from '../../inspect/cluster/snapshot/clocks.ts';
import type {
  LockwardenHealth,
  LastProof,
  StandInState,
} from '../../inspect/cluster/snapshot/health/health.ts';
import { ignoredLabelsIn, type IgnoredLabel } from '../../inspect/cluster/checks/ignored-labels.ts';
import { isGone } from '../../inspect/cluster/snapshot/health/replica-pods.ts';
import type { CertObjects } from '../../inspect/cluster/reading/installation.ts';
import { describeUnreadData, unreadDataLines } from '../../inspect/cluster/snapshot/limits.ts';
import type { LockedOutLock } from '../../inspect/cluster/checks/lockouts.ts';
import { isLeftOut } from '../../inspect/cluster/checks/survey.ts';
import {
  isHarmlessLeftover,
  isLeftToLocks,
  lockRowsOf,
  type LockRow,
} from '../../inspect/cluster/rows/lock-rows.ts';
import {
  unreadDataOf,
  type ClusterSnapshot,
  type InvalidFence,
} from '../../inspect/cluster/snapshot/snapshot.ts';
import {
  unmatchedPoliciesIn,
  type UnmatchedPolicy,
} from '../../inspect/cluster/checks/unmatched-policies.ts';
import { waitsForStandIn, type ProtectionState } from '../../features/protection/protection.ts';
import { isExcludedNamespace } from '../../policy/built-in.ts';
import type { Confinement } from '../../features/stand-in/confinement.ts';
import { foundOrNull } from '../../inspect/cluster/snapshot/object-read.ts';
import { worstServerFault, type ApiServerFault } from '../../inspect/cluster/checks/server-faults.ts';
import type { InstallationConflict, LeftOverEntry } from '../../inspect/cluster/snapshot/own-objects.ts';
import {
  describeInvalidPolicies,
  invalidPoliciesIn,
  lockoutPoliciesIn,
  openFloorsIn,
  unscopedPoliciesIn,
  type InvalidPolicy,
  type LockoutPolicy,
} from '../../inspect/cluster/checks/policy-problems.ts';
import { namespaceSuspensionsIn } from '../../inspect/cluster/checks/suspended.ts';

/** The JSON of `lockwarden status`. Times look like `2026-01-02T03:04:05Z`, by the API server's clock. Null means not known. */
export interface ClusterStatus {
  readonly namespace: string;
  /** The namespace whose locks the report is about; absent if it is about the whole cluster. */
  readonly team?: string;
  /** The conflicting installations; absent unless lockwarden was installed twice. */
  readonly installations?: InstallationConflict;
  readonly at: string;
  readonly state: LockwardenHealth['state'];
  /** Whether thefts are known to be rejected, except of locks that are excluded on purpose or have no lease duration. */
  readonly protected: boolean;
  /** Why the cluster is not known to be fully protected. Null if it is. */
  readonly why: string | null;
  readonly protection: ProtectionVerdict;
  /** Whether at least one API server calls the webhook, even if it rejects nothing. */
  readonly called: boolean;
  /**
   * How many API servers are known (`count`), and how many of them were just seen to call the webhook (`proven`). Null if none calls it, or
   * nobody has counted them.
   */
  readonly apiServers: {
    readonly count: number;
    readonly proven: number;
    readonly uncalled: readonly string[];
    /** A lower bound on the difference between their clocks; 0 if they agree within the default tolerance. */
    readonly clockSkewMs: number;
    readonly gap: ApiServerFault | null;
  } | null;
  readonly failures: readonly Pick<ReplicaTaskFailure, 'replica' | 'task' | 'reason'>[];
  /** Why new pods of lockwarden cannot start; absent if nothing is known to stop them. */
  readonly podFailure?: string;
  readonly leftOver?: LeftOverEntry;
  /** Whether lockwarden's account is confined to locks; absent if its Deployment was not read. */
  readonly account?: Confinement;
  /** Where the manifests do not fit the cluster, without harm to the protection; absent if nothing is known. */
  readonly clusterNotes?: readonly string[];
  readonly suspension: Suspension | null;
  /** The suspensions of single namespaces; absent if none is known. */
  readonly suspendedNamespaces?: readonly Suspension[];
  readonly lockedOut: readonly LockedOutLock[];
  /** The latest writes of the past hour that ended an unexpired lease although no replica had allowed them. Newest first. */
  readonly bypasses: readonly { readonly lock: string; readonly at: string; readonly message: string }[];
  readonly lastProof: LastProof | null;
  readonly replicas: readonly { readonly name: string; readonly version: string; readonly leads: boolean }[];
  /** The replicas that have stopped reporting without announcing a shutdown, unless their pods are gone; absent if there are none. */
  readonly silentReplicas?: readonly string[];
  readonly certificates: {
    readonly ok: boolean;
    /** False if the user may not read the certificates, or the replicas cannot report them. `findings` then says so. */
    readonly isKnown: boolean;
    readonly notAfter: string | null;
    readonly findings: readonly string[];
  };
  readonly switch: StandInState;
  readonly invalidPolicies: readonly InvalidPolicy[];
  /** Absent if none is known. */
  readonly invalidFences?: readonly InvalidFence[];
  readonly riskyPolicies: readonly LockoutPolicy[];
  /** The policies that match no existing lock, which often means a typo; absent if none is known. */
  readonly unmatchedPolicies?: readonly UnmatchedPolicy[];
  /** The policies whose floor lets teams turn their protection off; absent if none is known. */
  readonly openFloors?: readonly string[];
  /** The ClusterLockPolicies without a scope, which cannot be created again; absent if none is known. */
  readonly unscopedPolicies?: readonly string[];
  /** The namespaces on which the label `lockwarden.dev/enforcement` has no effect; absent if none is known. */
  readonly ignoredLabels?: readonly IgnoredLabel[];
  readonly locks: {
    readonly count: number;
    /** False if a kind of lock could not be listed. */
    readonly isComplete: boolean;
    readonly problems: readonly {
      readonly lock: string;
      readonly code: FindingCode;
      readonly message: string;
    }[];
    /** Locks that seem to be left over from programs that are gone. They are no problems. */
    readonly abandoned: readonly { readonly lock: string; readonly message: string }[];
  };
  readonly limits: readonly string[];
}

export interface StatusReport extends ClusterStatus {
  /** What only the text output and the exit code need. The JSON omits it. */
  readonly summary: Pick<ClusterAssessment, 'headline' | 'tone' | 'next' | 'further' | 'causes'> & {
    readonly unread: readonly string[];
    /** The namespace to ask about instead, if the user may read neither the cluster's locks nor lockwarden's objects. */
    readonly ownTeam: string | null;
    /** The excluded locks, whose findings only the JSON has. */
    readonly excluded: ReadonlySet<string>;
    readonly invalidPolicies: readonly string[];
    readonly podRestarts: readonly string[];
    /** The protection of each lock that is counted as abandoned, so that the table can subtract it from the counts by protection. */
    readonly leftovers: readonly ProtectionState[];
    /** How many locks wait for the stand-in, apart from those of system namespaces, which always do. */
    readonly waitingLocks: number;
  };
}

function apiServersOf({ servers }: LockwardenHealth): ClusterStatus['apiServers'] {
  if (servers === null) return null;
  const { count, proven, uncalled, clockSkewMs } = servers;
  const names = uncalled.map(({ name }) => name);
  return {
    count,
    proven,
    uncalled: names,
    clockSkewMs: clockSkewMs?.min ?? 0,
    gap: worstServerFault(servers),
  };
}

type CertificateObjects = Pick<CertObjects, 'secret' | 'lease'>;

/** Builds the report of `status` from a snapshot of the cluster. Its keys are those of `-o json`. */
export function clusterStatusOf(
  snapshot: ClusterSnapshot,
  certificateObjects: CertificateObjects,
): StatusReport {
  const { own, objects, context } = snapshot;
  const { certificates, ...replicas } = replicasAndCertificatesOf(snapshot, certificateObjects);
  const assessment = assessCluster(snapshot, lockRowsOf(snapshot), certificates.isKnown && !certificates.ok);
  const { rows, verdict } = assessment;
  const findings = rankedFindings(rows);
  const limits = unreadDataOf(snapshot);
  const { invalidFences = [] } = context;
  const team = snapshot.team?.namespace ?? null;
  const unmatchedPolicies = unmatchedPoliciesIn(snapshot, rows, team);
  const suspendedNamespaces = namespaceSuspensionsIn(snapshot);
  const openFloors = openFloorsIn(context.policies);
  const unscopedPolicies = unscopedPoliciesIn(context.policies);
  const ignoredLabels = ignoredLabelsIn(snapshot, team);
  return {
    namespace: objects.namespace,
    ...(team !== null && { team }),
    ...(objects.installations !== null && { installations: objects.installations }),
    at: formatRfc3339Seconds(objects.nowMs),
    state: own.state,
    protected: verdict.answer === 'yes',
    why: verdict.answer === 'yes' ? null : verdict.sentence,
    protection: verdict,
    called: own.obstacle === null,
    apiServers: apiServersOf(own),
    failures: own.failures.map(({ replica, task, reason }) => ({ replica, task, reason })),
    ...(objects.podFailure !== undefined && { podFailure: objects.podFailure }),
    ...(objects.leftOver !== undefined && { leftOver: objects.leftOver }),
    ...(objects.account !== undefined && { account: objects.account }),
    suspension: own.suspension,
    ...(suspendedNamespaces.length > 0 && { suspendedNamespaces }),
    lockedOut: assessment.lockedOut,
    bypasses: recentBypassesIn(snapshot).map((each) => ({
      lock: each.lock,
      at: formatRfc3339Seconds(each.atMs),
      message: describeBypass(each),
    })),
    lastProof: own.lastProof,
    ...replicas,
    certificates,
    switch: own.standIn,
    invalidPolicies: invalidPoliciesIn(context.policies),
    ...(invalidFences.length > 0 && { invalidFences }),
    riskyPolicies: lockoutPoliciesIn(context.policies),
    ...(unmatchedPolicies.length > 0 && { unmatchedPolicies }),
    ...(openFloors.length > 0 && { openFloors }),
    ...(unscopedPolicies.length > 0 && { unscopedPolicies }),
    ...(ignoredLabels.length > 0 && { ignoredLabels }),
    locks: {
      count: rows.length,
      isComplete: snapshot.lockList.kind === 'complete',
      // If the user gave the wrong namespace for lockwarden, the problem `own-namespace` is based on that mistake.
      problems: findings.filter(
        ({ code }) => needsAttention(code) && (code !== 'own-namespace' || own.state !== 'Elsewhere'),
      ),
      abandoned: findings
        .filter(({ code }) => code === 'abandoned')
        .map(({ lock, message }) => ({ lock, message })),
    },
    limits: limits.map(describeUnreadData),
    summary: summaryOf(snapshot, assessment),
  };
}

function isOutsider({ own, lockList }: ClusterSnapshot): boolean {
  if (own.state !== 'Unread' || lockList.kind === 'complete') return false;
  return lockList.cause === 'denied' && lockList.kinds.length === lockKinds.length;
}

function summaryOf(snapshot: ClusterSnapshot, assessment: ClusterAssessment): StatusReport['summary'] {
  const { own, objects, context } = snapshot;
  const { rows, headline, tone, next, further, causes } = assessment;
  return {
    headline,
    tone,
    next,
    further,
    causes,
    unread: unreadDataLines(unreadDataOf(snapshot)),
    // The rows are then those of the context's namespace.
    ownTeam: isOutsider(snapshot) ? (rows[0]?.namespace ?? 'TEAM') : null,
    invalidPolicies: describeInvalidPolicies(context.policies).map(
      ({ policy, message }) => `${policy} is invalid: ${message}`,
    ),
    leftovers: rows
      .filter((row) => isHarmlessLeftover(row) && !isLeftOut(row, snapshot))
      .flatMap(({ protection }) => protection ?? []),
    podRestarts: objects.podRestart === undefined ? [] : [objects.podRestart.message],
    waitingLocks: rows.filter(
      (row) => !isExcludedNamespace(row.namespace) && waitsForStandIn(own.installation, row),
    ).length,
    excluded: new Set(rows.filter((row) => isLeftToLocks(row, snapshot.ownNamespace)).map(describeLock)),
  };
}

/**
 * Lists the findings of all locks in the order in which they are shown. The table has room for only a few problems. So their kinds take
 * turns, and within each kind the most recently renewed lock comes first, so that old leftovers hide no outage.
 */
function rankedFindings(rows: readonly LockRow[]): ClusterStatus['locks']['problems'] {
  const all = rows
    .toSorted((a, b) => (a.renewedAgoMs?.min ?? 0) - (b.renewedAgoMs?.min ?? 0))
    .flatMap((row) => row.findings.map((each) => ({ lock: describeLock(row), ...each })));
  return findingCodes
    .flatMap((code) => all.filter((each) => each.code === code).map((finding, turn) => ({ finding, turn })))
    .sort((a, b) => a.turn - b.turn)
    .map(({ finding }) => finding);
}

function replicasAndCertificatesOf(
  { own, objects }: ClusterSnapshot,
  certificateObjects: CertificateObjects,
): Pick<ClusterStatus, 'replicas' | 'silentReplicas' | 'certificates'> {
  const { namespace, namespaceObject, configuration, roster, heartbeat } = objects;
  const certs = certificatesOf(
    certsFactsOf({
      ...certificateObjects,
      namespace,
      nowMs: slowestServerMs(foundOrNull(heartbeat), objects.nowMs),
      namespaceExists: namespaceObject.kind !== 'missing' || heartbeat.kind !== 'missing',
      configuration,
      replicas: roster,
      deployment: objects.deployment ?? null,
    }),
  );
  const reported = certs.replicas ?? [];
  const running = reported.filter(({ lives }) => lives);
  const stopped = reported.filter(({ lives, leaves }) => !lives && !leaves);
  // Only a running replica removes old reports. Without one, those of silent replicas may be from long ago.
  const silent =
    running.length === 0 ? [] : stopped.filter(({ name }) => !isGone(name, objects.replicaPods, running));
  // A single process without leader election keeps its certificates in memory. The successful webhook calls show that they work.
  const isAlone = own.obstacle === null && certs.replicas?.length === 0;
  // If replicas cannot write their reports, the certificate problems would wrongly describe them as dead.
  const isUnreported = running.length === 0 && own.failures.some(({ task }) => task === 'ReplicaReports');
  let findings = isAlone ? [] : certs.findings;
  if (isUnreported) findings = ['the replicas cannot report their certificates'];
  return {
    replicas: running.map(({ name, version, leads }) => ({ name, version, leads })),
    ...(silent.length > 0 && { silentReplicas: silent.map(({ name }) => name) }),
    certificates: {
      ok: findings.length === 0,
      isKnown: certs.state !== 'Unread' && !isUnreported,
      notAfter: certs.notAfter,
      findings,
    },
  };
}
