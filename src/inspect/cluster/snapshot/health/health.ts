/**
 * Derives lockwarden's health from its own objects: whether API servers call the webhook, whether it is suspended, and which tasks of its
 * replicas fail. Pure.
 *
 * The *canary* is a theft as a dry run, whose rejection is the *proof* that an API server calls the webhook. Replicas renew a Lease, the
 * *heartbeat*, while they get such proofs. Once it expires, the *stand-in*, an admission policy, wakes and rejects early takeovers.
 */
import { parseTimestampMs } from '../../../../core/locks/recorded-time.ts';
import { formatTimeSpan } from '../../../../core/time/span.ts';
import { leaseRecordFromSpec, type LeaseRecord } from '../../../../election/record.ts';
import {
  isAdmissionPolicy,
  metadataNameOf,
  type AdmissionObject,
} from '../../../../webhook/registration/admission-paths.ts';
import { hasWithdrawnEntries, isLeasesOnly } from '../../../../webhook/registration/webhook-configuration.ts';
import {
  findBlockingFailure,
  whySettingsMayBeStale,
  dryRunReplicaName,
  type ReplicaTaskFailure,
} from '../../../../webhook/replica/tasks.ts';
import type { InstallationState } from '../../../../features/protection/protection.ts';
import { byNamespace, type Suspension } from '../../../../webhook/judge/suspension.ts';
import { readAwakeUntilMs, hasIntermittentCalls } from '../../../../webhook/heartbeat/failed-calls.ts';
import { readFrozenViews, skipsFrozenViews } from '../../../../webhook/heartbeat/frozen-view.ts';
import {
  installationStateOf,
  type InstallationStateInput,
} from '../../../../features/protection/installation-state.ts';
import { installedStandInScope } from '../../../../features/stand-in/installed.ts';
import { objectsValidateNothing } from '../../../../features/stand-in/policies.ts';
import { isHeartbeatLive, heartbeatLeaseName } from '../../../../webhook/heartbeat/heartbeat-record.ts';
import { standInPolicyNames, webhookCopyConfigMapName } from '../../../../webhook/replica/names.ts';
import {
  annotatedClockSkewMs,
  readServerReport,
  worseServerReport,
  type ApiServerReport,
} from '../../../../webhook/heartbeat/server-report.ts';
import type { PolicyStore } from '../../../../policy/store.ts';
import { isWebhookFault, type CanaryCheckFailure } from '../../../../webhook/canary/canary-outcome.ts';
import { failuresInWarnings } from '../../../../webhook/replica/stored-failures.ts';
import { isBlockedByOthers } from '../../../../webhook/replica/own-objects.ts';
import {
  livingReplicas,
  replicasConfigMapName,
  readReplicaReports,
  webhookVersionsIn,
  type ReplicaReport,
} from '../../../../webhook/replica/presence.ts';
import { formatRfc3339Seconds } from '../../../../text/print/words.ts';
import { describeFailedCall } from './failed-call.ts';
import { describeUnreadData } from '../limits.ts';
import { describeMilderReplicas, type MilderReplicas } from './milder-replicas.ts';
import {
  installedVersionOf,
  isOutdated,
  withoutOldAdvice,
  type ReplicaVersions,
} from './outdated-replicas.ts';
import { isAboutOlderLocks, withoutWideningAdvice } from './removed-permissions.ts';
import { deployedFlagsOf } from './replica-flags.ts';
import { isGone } from './replica-pods.ts';
import { foundOrNull, type ObjectRead } from '../object-read.ts';
import { selectorNamespaceOf, serviceNamespaceOf, type HealthObjects } from '../own-objects.ts';
import { policiesUnreadMessage, type LoadedPolicies } from '../loaded-policies.ts';

/** The last proof by a replica that an API server calls the webhook. */
export interface LastProof {
  readonly at: string;
  readonly ageMs: number;
  /** The heartbeat's holder. Empty if the heartbeat was released. */
  readonly replica: string;
}

/** Why no API server is known to call the webhook. `status --wait` prints `awaited` after "waiting for". */
export interface NotCalledReason {
  readonly kind: 'NotInstalled' | 'TurnedOff' | 'Elsewhere' | 'Starting' | 'Down' | 'Unread';
  readonly why: string;
  readonly awaited: string;
  /** Only the requests for the proof are known to fail, so API servers may be calling the webhook all the same. */
  readonly isUnprovable?: true;
  /** The leader has withdrawn the webhook and calls are still blocked. */
  readonly isCutOff?: true;
  /** Replicas have noted failed calls, but the command has met none. */
  readonly mayBeOver?: true;
}

/**
 * The state of the stand-in. It is `Awake` while the heartbeat has expired. The less obvious states:
 * - `Off`: turned off, or it has nothing to reject.
 * - `Missing`: turned on, but its objects do not exist.
 * - `Frozen`: an API server's cache of Leases is not being updated, and the stand-in does nothing there.
 * - `Stuck`: the same, but the stand-in is always active there.
 */
export type StandInState =
  | 'Ready'
  | 'Unproven'
  | 'Awake'
  | 'Off'
  | 'Missing'
  | 'Frozen'
  | 'Stuck'
  | 'Unknown';

/**
 * Why the derived protection may be wrong.
 * - `Unreported`: no replica has reported lately.
 * - `CopyBehind`: the user depends on the copy of the webhook configuration, which is not the version that all replicas report.
 * - `MilderReplica`: not all have the same flags.
 */
type Doubt =
  | {
      readonly kind: 'Denied' | 'ReadFailed' | 'Unreported' | 'CopyBehind' | 'ReplicaFails';
      readonly why: string;
    }
  | ({ readonly kind: 'MilderReplica' } & MilderReplicas);

export interface LockwardenHealth {
  readonly state: NotCalledReason['kind'] | 'Suspended' | 'Running';
  readonly installation: InstallationState;
  /** Why the webhook is not known to be called. Null if at least one API server is known to call it. */
  readonly obstacle: NotCalledReason | null;
  readonly lastProof: LastProof | null;
  /** Which API servers call the webhook. Null if there is no report, or no API server is known to call the webhook. */
  readonly servers: ApiServerReport | null;
  readonly suspension: Suspension | null;
  readonly standIn: StandInState;
  /** The failing tasks, with one item for each replica and task. */
  readonly failures: readonly ReplicaTaskFailure[];
  readonly doubt: Doubt | null;
}

/** Whether lockwarden is installed and does not answer. Unlike its `state`, this is also known during a suspension. */
export function isStartingOrDown({ obstacle }: LockwardenHealth): boolean {
  return obstacle?.kind === 'Starting' || obstacle?.kind === 'Down';
}

export function healthOf(objects: HealthObjects, policies: LoadedPolicies): LockwardenHealth {
  const { nowMs } = objects;
  const facts = installationFactsOf(objects, policies.store);
  // One API server that calls the webhook is enough here. The others are reported separately.
  const { webhook } = installationStateOf({ ...facts, servers: null });
  const isCalled = webhook === 'called';
  const failures = failuresOf(objects, isCalled);
  const renewal = proofOf(facts.heartbeat, nowMs);
  const obstacle = isCalled ? null : obstacleOf(objects, webhook, failures, renewal);
  const suspension = facts.isSuspended ? foundOrNull(objects.suspension) : null;
  // Under RBAC, the webhook that fails closed selects nothing once the namespace is gone.
  const isNamespaceGone = objects.namespaceObject.kind === 'missing' && obstacle?.kind === 'NotInstalled';
  const leftOver = isNamespaceGone ? { theftWebhookFor: () => null } : {};
  return {
    state: suspension === null ? (obstacle?.kind ?? 'Running') : 'Suspended',
    installation: { ...installationStateOf(facts), failures, ...leftOver },
    obstacle,
    // Replicas also renew the heartbeat while there is no webhook configuration.
    lastProof: isCalled || objects.configuration.kind === 'found' ? renewal : null,
    servers: isCalled ? (facts.servers ?? null) : null,
    suspension,
    standIn: standInState(objects, isHeartbeatLive(facts.heartbeat, nowMs)),
    failures,
    doubt:
      doubtOfObjects(objects) ?? doubtOfReplicas(objects, obstacle, failures) ?? doubtOfPolicies(policies),
  };
}

function installationFactsOf(objects: HealthObjects, store: PolicyStore): InstallationStateInput {
  const { configuration, canary, apiServerCheck, nowMs } = objects;
  const heartbeat = foundOrNull(objects.heartbeat);
  const record = heartbeat && leaseRecordFromSpec(heartbeat.spec);
  const ownReport = typeof apiServerCheck === 'string' ? null : apiServerCheck;
  const servers = worseServerReport(ownReport, readServerReport(heartbeat, nowMs));
  const hasUncalled = (servers?.uncalled.length ?? 0) > 0;
  // A report of API servers that skip the webhook exists only if another one calls it. The command's own dry run may have reached one
  // that skips it.
  const isProven = canary === 'proven' || ownReport !== null || hasUncalled;
  const isDecided = isProven || failedCallIn(objects) !== null;
  const isInstalledHere = installedIn(objects) === objects.namespace;
  return {
    configuration: configuration.kind === 'unread' ? 'unread' : foundOrNull(configuration),
    heartbeat: record,
    annotatedSkewMs: annotatedClockSkewMs(heartbeat),
    isProven: isDecided ? isProven : null,
    // A particular API server that does not call is the more precise report.
    isIntermittent:
      !hasUncalled && (apiServerCheck === 'intermittent' || hasIntermittentCalls(heartbeat, nowMs)),
    isUncalledEverywhere: apiServerCheck === 'uncalled',
    isSuspended: objects.suspension.kind === 'found' && isInstalledHere,
    suspendedNamespaces: byNamespace(
      (isInstalledHere ? foundOrNull(objects.namespaceSuspensions) : null) ?? [],
    ),
    // The stand-in needs the heartbeat as its parameter. One frozen view also defeats it, because a thief can choose that API server.
    standIn:
      record === null || readFrozenViews(heartbeat).length > 0
        ? null
        : installedStandInScope(theftPolicyAndBindingIn(objects.standIn), objects.namespace),
    servers,
    store,
    nowMs,
  };
}

function installedIn({ configuration, namespace }: HealthObjects): string {
  const stored = foundOrNull(configuration);
  return selectorNamespaceOf(stored) ?? serviceNamespaceOf(stored) ?? namespace;
}

/** Why the command's own theft of the canary has shown that the webhook does not work. Null if it has not. */
export function failedCallIn({ canary }: HealthObjects): CanaryCheckFailure | null {
  return canary !== null && canary !== 'proven' && isWebhookFault(canary) ? canary : null;
}

export function liveReplicaReports({ roster, heartbeat, nowMs }: HealthObjects): readonly ReplicaReport[] {
  // The reports are dated by the slowest API server's clock.
  return livingReplicas(
    readReplicaReports(foundOrNull(roster)),
    nowMs - annotatedClockSkewMs(foundOrNull(heartbeat)),
  );
}

export function replicaVersionsIn({
  configuration,
  deployment = null,
  namespaceObject,
  roster,
}: HealthObjects): ReplicaVersions {
  return {
    installed: installedVersionOf(foundOrNull(configuration), foundOrNull(namespaceObject)),
    flags: deployedFlagsOf(deployment),
    reports: readReplicaReports(foundOrNull(roster)),
  };
}

function failuresOf(objects: HealthObjects, isCalled: boolean): readonly ReplicaTaskFailure[] {
  const live = liveReplicaReports(objects);
  // Replicas repeat for a while what they have heard from another, even if its pod is gone by then.
  const reported = live
    .flatMap((each) => each.failures ?? [])
    .filter(({ replica }) => !isGone(replica, objects.replicaPods, live));
  const all = [
    ...objects.foundFailures,
    ...reported,
    ...(objects.canary === 'proven' ? failuresInWarnings(objects.canaryWarnings) : []),
    ...(isCalled ? [] : rejectionOf(objects.canary)),
  ];
  const versions = replicaVersionsIn(objects);
  const distinct = new Map(all.map((each) => [`${each.replica} ${each.task}`, each]));
  // Once the leader has dropped the older locks, an old replica is not asked about them any more.
  const isHarmless = (failure: ReplicaTaskFailure): boolean =>
    isAboutOlderLocks(failure) &&
    isLeasesOnly(foundOrNull(objects.configuration)) &&
    isOutdated(failure, versions);
  return [...distinct.values()]
    .filter((each) => !isHarmless(each))
    .map((each) => withoutOldAdvice(each, versions))
    .map((each) => withoutWideningAdvice(each, objects.components ?? null));
}

/** Turns another admission controller's rejection of the command's canary into a failure, because it usually rejects the replicas' too. */
function rejectionOf(attempt: CanaryCheckFailure | 'proven' | null): readonly ReplicaTaskFailure[] {
  if (attempt === null || attempt === 'proven' || !isBlockedByOthers(attempt.detail)) return [];
  return [{ replica: dryRunReplicaName, task: 'Canary', reason: attempt.detail }];
}

export function theftPolicyAndBindingIn(standIn: HealthObjects['standIn']): readonly AdmissionObject[] {
  return standIn
    .map(foundOrNull)
    .filter((each) => each !== null)
    .filter(
      (each) =>
        (isAdmissionPolicy(each) ? metadataNameOf(each) : each.spec?.policyName) === standInPolicyNames.locks,
    );
}

function standInState(
  { standIn: objects, heartbeat, isStandInUnproven, namespace }: HealthObjects,
  isAsleep: boolean,
): StandInState {
  // Replicas keep the heartbeat only for the stand-in.
  if (heartbeat.kind === 'missing') return 'Off';
  if ([heartbeat, ...objects].some(({ kind }) => kind === 'unread')) return 'Unknown';
  const found = objects.map(foundOrNull).filter((each) => each !== null);
  // The leader empties both policies if the stand-in is turned off, and the chart then leaves out a binding.
  const policies = found.filter(isAdmissionPolicy);
  if (policies.length === Object.keys(standInPolicyNames).length && objectsValidateNothing(policies))
    return 'Off';
  if (found.length < objects.length) return 'Missing';
  const rejecting = theftPolicyAndBindingIn(objects);
  if (installedStandInScope(rejecting, namespace) === null) return 'Off';
  const views = readFrozenViews(foundOrNull(heartbeat));
  if (views.length > 0)
    return rejecting.filter(isAdmissionPolicy).some((each) => skipsFrozenViews(each, views))
      ? 'Frozen'
      : 'Stuck';
  if (!isAsleep) return 'Awake';
  return isStandInUnproven === true ? 'Unproven' : 'Ready';
}

function proofOf(record: LeaseRecord | null, nowMs: number): LastProof | null {
  const atMs = parseTimestampMs(record?.renewTime ?? '');
  return record === null || atMs === null
    ? null
    : { at: formatRfc3339Seconds(atMs), ageMs: nowMs - atMs, replica: record.holder };
}

export function doubtIfUnread(question: string, read: ObjectRead<unknown>): Doubt | null {
  if (read.kind !== 'unread') return null;
  return {
    kind: read.failure === undefined ? 'Denied' : 'ReadFailed',
    why: `${question} is not known: ${read.why}`,
  };
}

/**
 * The doubt if the heartbeat, the suspension or the webhook configuration could not be read. A fresh heartbeat alone proves little, because
 * replicas also renew it while the webhook configuration is deleted.
 */
function doubtOfObjects(objects: HealthObjects): Doubt | null {
  return (
    doubtIfUnread('whether lockwarden is called', objects.heartbeat) ??
    doubtIfUnread('whether lockwarden is suspended', objects.suspension) ??
    doubtOfConfiguration(objects) ??
    (objects.suspension.kind === 'found'
      ? null
      : doubtIfUnread('which namespaces are suspended', objects.namespaceSuspensions))
  );
}

function doubtOfConfiguration(objects: HealthObjects): Doubt | null {
  const doubt = doubtIfUnread('whether lockwarden is registered', objects.configuration);
  const isCopyKept = webhookVersionsIn(liveReplicaReports(objects)).length > 0;
  if (doubt?.kind !== 'Denied' || !isCopyKept) return doubt;
  return {
    kind: 'CopyBehind',
    why: `whether lockwarden is registered is not known: \`configmap/${webhookCopyConfigMapName}\` has no current copy of the webhook configuration`,
  };
}

function doubtOfReplicas(
  objects: HealthObjects,
  obstacle: NotCalledReason | null,
  failures: readonly ReplicaTaskFailure[],
): Doubt | null {
  const { roster, canary } = objects;
  if (obstacle !== null) return obstacle.isUnprovable ? { kind: 'ReplicaFails', why: obstacle.why } : null;
  const why = whySettingsMayBeStale(failures);
  if (why !== null) return { kind: 'ReplicaFails', why };
  const live = liveReplicaReports(objects);
  const milder = describeMilderReplicas(objects, live, replicaVersionsIn(objects));
  if (milder !== null) return { kind: 'MilderReplica', ...milder };
  if (canary === 'proven' || live.length > 0) return null;
  // A process that runs without leader election never writes a report.
  if (readReplicaReports(foundOrNull(roster)).length === 0)
    return doubtIfUnread('whether the replicas work', roster);
  return {
    kind: 'Unreported',
    why: `whether the replicas work is not known: none has written \`configmap/${replicasConfigMapName}\` lately, and the canary could not be tried`,
  };
}

function doubtOfPolicies({ errors: [error] }: LoadedPolicies): Doubt | null {
  if (error === undefined) return null;
  const why = describeUnreadData({ consequence: policiesUnreadMessage, error });
  return { kind: error.kind === 'forbidden' ? 'Denied' : 'ReadFailed', why };
}

function obstacleOf(
  objects: HealthObjects,
  webhook: InstallationState['webhook'],
  failures: readonly ReplicaTaskFailure[],
  proof: LastProof | null,
): NotCalledReason {
  const { namespace, configuration, heartbeat } = objects;
  if (installedIn(objects) !== namespace)
    return {
      kind: 'Elsewhere',
      awaited: `an installation in \`${namespace}\``,
      why: `lockwarden is installed in \`${installedIn(objects)}\`, not in \`${namespace}\``,
    };
  const hasNoHeartbeat = heartbeat.kind === 'missing';
  // A tenant may not read the webhook configuration, but a namespace with none of lockwarden's objects must be the wrong one.
  const hasNoObjects = hasNoHeartbeat && objects.roster.kind === 'missing';
  if (hasNoObjects && configuration.kind === 'unread' && objects.namespaceObject.kind !== 'missing')
    return {
      kind: 'Elsewhere',
      awaited: `an installation in \`${namespace}\``,
      why: `\`${namespace}\` has none of lockwarden’s objects, and where it is installed cannot be read`,
    };
  if (hasNoHeartbeat && objects.namespaceObject.kind === 'missing') {
    const awaited = `the namespace \`${namespace}\``;
    return { kind: 'NotInstalled', awaited, why: `${awaited} does not exist` };
  }
  const name = 'the webhook configuration `lockwarden`';
  if (configuration.kind === 'missing')
    return {
      kind: hasNoHeartbeat ? 'NotInstalled' : 'TurnedOff',
      awaited: name,
      why: `${name} does not exist`,
    };
  if (webhook === 'absent') {
    const why = `${name} has no entries yet: the leader fills it in once it can serve`;
    return { kind: 'Starting', awaited: `the leader to fill in ${name}`, why };
  }
  return withdrawalIn(objects) ?? unreadConfigurationIn(objects) ?? missingProofIn(objects, failures, proof);
}

const awaitedProof = 'proof that an API server calls lockwarden';

/** Without the webhook configuration, a live heartbeat may mean that lockwarden is called, or that it is turned off. */
function unreadConfigurationIn(objects: HealthObjects): NotCalledReason | null {
  const heartbeat = foundOrNull(objects.heartbeat);
  const isLive = isHeartbeatLive(heartbeat && leaseRecordFromSpec(heartbeat.spec), objects.nowMs);
  const doubt = doubtOfConfiguration(objects);
  if (doubt === null || !isLive || failedCallIn(objects) !== null) return null;
  return { kind: 'Unread', awaited: awaitedProof, why: doubt.why };
}

function withdrawalIn(objects: HealthObjects): NotCalledReason | null {
  if (!hasWithdrawnEntries(foundOrNull(objects.configuration))) return null;
  const failure = failedCallIn(objects);
  const down = (cause: string): NotCalledReason => ({
    kind: 'Down',
    awaited: awaitedProof,
    why: `so that elections go on, the webhook is withdrawn until calls arrive again: ${cause}`,
  });
  if (failure?.cause === 'timeout' || failure?.cause === 'refused')
    return { ...down(describeFailedCall(failure)), isCutOff: true };
  // The canary is withdrawn too, so a theft that passes is no sign of a damaged configuration.
  if (failure !== null && failure.cause !== 'allowed') return down(describeFailedCall(failure));
  return {
    ...down('they have timed out, as behind a NetworkPolicy, a firewall or a security group'),
    mayBeOver: true,
  };
}

function missingProofIn(
  objects: HealthObjects,
  failures: readonly ReplicaTaskFailure[],
  proof: LastProof | null,
): NotCalledReason {
  const { heartbeat } = objects;
  const failedCall = failedCallIn(objects);
  const isUnread = heartbeat.kind === 'unread' && failedCall === null;
  const kindIfRead = heartbeat.kind === 'found' && proof === null ? 'Starting' : 'Down';
  const kind = isUnread ? 'Unread' : kindIfRead;
  const isReleased = proof?.replica === '';
  // Replicas note a time on the heartbeat when calls fail on and off. Here any such time counts, however far ahead or past it is.
  const isOnAndOff = isReleased && readAwakeUntilMs(foundOrNull(heartbeat), Infinity) > 0;
  if (isOnAndOff && objects.apiServerCheck !== 'intermittent') {
    const why = 'calls have failed on and off, and must work for up to a minute before they count';
    if (failedCall === null) return { kind, awaited: 'calls to keep working', why, mayBeOver: true };
    return { kind, awaited: awaitedProof, why: `${why}: ${describeFailedCall(failedCall)}` };
  }
  const isBlocked = findBlockingFailure(failures, 'proof') !== undefined;
  if (!isBlocked || isUnread || failedCall !== null || isReleased)
    return { kind, awaited: awaitedProof, why: whyUnproven(objects, proof) };
  const why = 'requests for lockwarden’s own Leases fail, so nothing can prove that API servers call it';
  return { kind, awaited: awaitedProof, why, isUnprovable: true };
}

function whyUnproven(objects: HealthObjects, proof: LastProof | null): string {
  const { heartbeat, apiServerCheck } = objects;
  const failure = failedCallIn(objects);
  const advice = 'the cause is not known, but a replica that runs logs it as `canary not proven`';
  const cause = failure === null ? advice : describeFailedCall(failure);
  if (apiServerCheck === 'intermittent')
    return `calls fail on and off at one and the same API server, as when a replica hangs: ${cause}`;
  if (proof?.replica === '') return `the last replica was stopped ${formatTimeSpan(proof.ageMs)} ago`;
  if (failure !== null) return describeFailedCall(failure);
  if (heartbeat.kind === 'unread') return `the last proof cannot be read: ${heartbeat.why}`;
  if (heartbeat.kind === 'missing')
    return `\`lease/${heartbeatLeaseName}\` does not exist, so there is no proof: no replica runs, replicas cannot create it, or they run with --stand-in=false`;
  if (proof === null) return `no API server has asked lockwarden yet; ${advice}`;
  return `no API server has asked lockwarden for ${formatTimeSpan(proof.ageMs)}; ${advice}`;
}
