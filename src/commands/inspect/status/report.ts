/** Whether lockwarden protects a cluster, and what is wrong, from what the API server says about it. Pure. */
import { describeLock } from '../../../core/lock.ts';
import type { FindingCode } from '../../history/finding-codes.ts';
import { problemsOf } from '../cluster/rows/lock-rows.ts';
import type { Failure } from '../../../enforcement/judge/failures.ts';
import type { Suspension } from '../../../enforcement/judge/suspension.ts';
import { describePolicy } from '../../../policy/policy-ref.ts';
import { instant } from '../../../text/print/words.ts';
import { describeBypass, type Bypass } from '../../../reports/records/bypass.ts';
import { recentBypasses } from '../../../stored/bypasses.ts';
import { factsOf } from '../certs/facts.ts';
import { statusOf } from '../certs/report.ts';
import { gapOf, type ServerGap } from '../cluster/api-servers.ts';
import type { GuardReading, Obstacle, Proof, StandInState } from '../cluster/guard.ts';
import type { Installation, ObjectReadResult } from '../cluster/installation.ts';
import { lockedOut, type LockedOut } from '../cluster/lockouts.ts';
import type { TwoInstallations } from '../cluster/own-namespace.ts';
import type { RiskyPolicy } from '../cluster/policies.ts';
import { verdictOf, type Verdict } from '../cluster/verdict.ts';
import type { ClusterView } from '../cluster/cluster-view.ts';

/** Instants as `2026-01-02T03:04:05Z`, in the API server's time. Null: it is not known. */
export interface ClusterStatus {
  readonly namespace: string;
  /** Absent unless lockwarden was installed in two namespaces. */
  readonly installations?: TwoInstallations;
  readonly at: string;
  readonly state: Obstacle['kind'] | 'Suspended' | 'Running';
  /** Whether thefts are refused. */
  readonly protected: boolean;
  /** Why it is not protected; null: it is. */
  readonly why: string | null;
  readonly protection: Verdict;
  /** Whether an API server asks lockwarden, whatever lockwarden answers. */
  readonly called: boolean;
  /** The API servers that are known, and those that have just refused the canary. Null if none has, or nobody has counted them. */
  readonly apiServers: {
    readonly count: number;
    readonly proven: number;
    /** The names of those that do not call lockwarden. */
    readonly uncalled: readonly string[];
    /** A lower bound on the difference between their clocks; 0 within the default tolerance. */
    readonly clockSkewMs: number;
    readonly gap: ServerGap | null;
  } | null;
  /** The tasks that fail at a replica, with the reasons that it gives. */
  readonly failures: readonly Failure[];
  readonly suspension: Suspension | null;
  /** The locks that have no leader because of lockwarden. */
  readonly lockedOut: readonly LockedOut[];
  /** The last writes of the past hour that ended a live lease although no replica had allowed them, newest first. */
  readonly bypasses: readonly { readonly lock: string; readonly at: string; readonly message: string }[];
  readonly lastProof: Proof | null;
  readonly replicas: readonly { readonly name: string; readonly version: string; readonly leads: boolean }[];
  /** The replicas that have stopped reporting without leaving the list; absent if there are none. */
  readonly silentReplicas?: readonly string[];
  readonly certificates: {
    readonly ok: boolean;
    /** False if the user may not read them. `findings` then says so. */
    readonly isKnown: boolean;
    readonly notAfter: string | null;
    readonly findings: readonly string[];
  };
  /** The stand-in: whether the API server protects Leases while lockwarden is down. */
  readonly switch: StandInState;
  readonly invalidPolicies: readonly { readonly policy: string; readonly faults: readonly string[] }[];
  readonly riskyPolicies: readonly RiskyPolicy[];
  readonly locks: {
    readonly count: number;
    /** False if the user may list no kind of lock. */
    readonly isComplete: boolean;
    readonly problems: readonly {
      readonly lock: string;
      readonly code: FindingCode;
      readonly message: string;
    }[];
    /** The locks that nobody needs any more. They are no problems. */
    readonly abandoned: readonly { readonly lock: string; readonly message: string }[];
  };
  /** Messages about data that could not be read. */
  readonly limits: readonly string[];
}

export interface StatusSources {
  readonly installation: Installation;
  readonly reading: GuardReading;
  readonly lockouts: ObjectReadResult;
  readonly bypasses: ObjectReadResult;
  readonly view: ClusterView;
  readonly isComplete: boolean;
}

function apiServersOf({ servers }: GuardReading): ClusterStatus['apiServers'] {
  if (servers === undefined) return null;
  const { count, proven, uncalled, clockSkewMs } = servers;
  const names = uncalled.map(({ name }) => name);
  return { count, proven, uncalled: names, clockSkewMs: clockSkewMs?.min ?? 0, gap: gapOf(servers) };
}

/** The caller adds the messages about what could not be read. */
export function clusterStatus({
  installation,
  reading,
  lockouts,
  bypasses: bypassReports,
  view,
  isComplete,
}: StatusSources): Omit<ClusterStatus, 'limits'> {
  const rows = view.rows();
  const certs = statusOf(factsOf(installation));
  const bypasses = bypassReports.kind === 'found' ? recentBypasses(bypassReports.object, reading.nowMs) : [];
  const protection = afterBypass(verdictOf(reading, view), bypasses[0], reading.nowMs);
  const called = reading.obstacle === null;
  const running = (certs.replicas ?? []).filter(({ lives }) => lives);
  // Only a running replica removes old lines, so without one they say nothing about the present.
  const silent = running.length === 0 ? [] : (certs.replicas ?? []).filter(({ lives }) => !lives);
  // A replica that runs alone keeps its certificates in memory. The proof shows that they work.
  const isAlone = called && certs.replicas?.length === 0;
  const { failures = [] } = reading.guard;
  // Replicas that cannot write their reports would look dead.
  const isUnreported = running.length === 0 && failures.some(({ task }) => task === 'ReplicaReports');
  const findings = isUnreported
    ? ['the replicas cannot report their certificates']
    : isAlone
      ? []
      : certs.findings;
  return {
    namespace: installation.namespace,
    at: instant(reading.nowMs),
    state: reading.suspension === null ? (reading.obstacle?.kind ?? 'Running') : 'Suspended',
    protected: protection.answer === 'yes',
    why: protection.answer === 'yes' ? null : protection.sentence,
    protection,
    called,
    apiServers: apiServersOf(reading),
    failures,
    suspension: reading.suspension,
    lockedOut: lockedOut(lockouts, reading, view, rows),
    bypasses: bypasses.map((each) => ({
      lock: each.lock,
      at: instant(each.atMs),
      message: describeBypass(each),
    })),
    lastProof: reading.lastProof,
    replicas: running.map(({ name, version, leads }) => ({ name, version, leads })),
    ...(silent.length > 0 && { silentReplicas: silent.map(({ name }) => name) }),
    certificates: {
      ok: findings.length === 0,
      isKnown: certs.state !== 'Unread' && !isUnreported,
      notAfter: certs.notAfter,
      findings,
    },
    switch: reading.standIn,
    invalidPolicies: [...view.store.policies]
      .filter(({ faults }) => faults.length > 0)
      .map(({ ref, faults }) => ({
        policy: describePolicy(ref),
        faults: faults.map(({ field, why }) => `${field}: ${why}`),
      })),
    riskyPolicies: view.riskyPolicies,
    locks: {
      count: rows.length,
      isComplete,
      problems: rows.flatMap((row) => problemsOf(row).map((each) => ({ lock: describeLock(row), ...each }))),
      abandoned: rows.flatMap((row) =>
        row.findings
          .filter(({ code }) => code === 'abandoned')
          .map(({ message }) => ({ lock: describeLock(row), message })),
      ),
    },
  };
}

/** LIMIT: long enough for the person whom the alert has called to look. */
const distrustMs = 600_000;

/** A stored write outweighs the canary, whose own writes may take another way. */
function afterBypass(verdict: Verdict, last: Bypass | undefined, nowMs: number): Verdict {
  if (last === undefined || nowMs - last.atMs > distrustMs) return verdict;
  if (verdict.answer !== 'yes') return { ...verdict, isEnforced: false };
  const sentence = `a write to ${last.lock} bypassed lockwarden at ${instant(last.atMs)}`;
  return { ...verdict, answer: 'partly', sentence, isEnforced: false };
}
