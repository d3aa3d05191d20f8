/** Reads whether the API server calls lockwarden, whether it is suspended, and whether its stand-in is in place. It stores nothing. */
import type { KubeClient } from '../../../api-server/client.ts';
import { nameOf, pathOf } from '../../../enforcement/cel/admission-paths.ts';
import { configurationPath } from '../../../enforcement/cel/webhook-configuration.ts';
import type { Requester } from '../../../core/lock.ts';
import { span } from '../../../core/span.ts';
import { recordOf, type LeaseRecord } from '../../../election/record.ts';
import { blockerOf, ownDryRun, type Failure } from '../../../enforcement/judge/failures.ts';
import type { Guard } from '../../../enforcement/judge/protection.ts';
import { readSuspension, suspensionPlace, type Suspension } from '../../../enforcement/judge/suspension.ts';
import { instantOf } from '../../../core/locks/recorded-time.ts';
import type { StandInScope } from '../../../enforcement/stand-in/scope.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { instant } from '../../../text/print/words.ts';
import { CanaryLease } from '../../../stored/canary-lease.ts';
import { isConclusive, type CanaryFailure } from '../../../stored/canary-outcome.ts';
import { awakeUntilIn, isIntermittent } from '../../../enforcement/stand-in/failed-calls.ts';
import { failuresIn } from '../../../stored/failures.ts';
import { isStoppedByOthers } from '../../../stored/own-objects.ts';
import { guardOf, isBeating, type GuardFacts } from '../../../enforcement/stand-in/guard.ts';
import { installedScope } from '../../../enforcement/stand-in/installed.ts';
import { heartbeatLeaseName, inertObjects, standInNames } from '../../../enforcement/stand-in/policies.ts';
import {
  notedSkewMs,
  reportIn,
  worseOf,
  type ServerReport,
} from '../../../enforcement/stand-in/server-report.ts';
import type { Asked } from './api-servers.ts';
import { describeFailedCall } from './failed-call.ts';
import { readFailures } from './failures.ts';
import { objectOf, readHeartbeat, readObject, timeOf, type ObjectReadResult } from './installation.ts';
import { namespaceOfCanary } from './own-namespace.ts';

/** The last time that a replica has proven that an API server asks lockwarden. */
export interface Proof {
  readonly at: string;
  readonly ageMs: number;
  readonly replica: string;
}

/** Why the API server is not known to call lockwarden: as a sentence, and as the noun of a wait. */
export interface Obstacle {
  readonly kind: 'NotInstalled' | 'TurnedOff' | 'Elsewhere' | 'Starting' | 'Down' | 'Unread';
  readonly why: string;
  readonly awaited: string;
  /** Set if only the proof is known to fail. API servers may then call lockwarden all the same. */
  readonly isUnprovable?: true;
}

/** `Off`: it is not wanted, or has nothing to refuse. `Missing`: it is wanted, and its objects do not exist. */
export type StandInState = 'Ready' | 'Awake' | 'Off' | 'Missing' | 'Unknown';

export interface GuardReading {
  /** The API server's time, in Unix milliseconds (whole seconds). */
  readonly nowMs: number;
  readonly guard: Guard;
  /** Null if an API server calls lockwarden. */
  readonly obstacle: Obstacle | null;
  readonly lastProof: Proof | null;
  /** The findings about single API servers. Absent if there are none, or if there is an obstacle. */
  readonly servers?: ServerReport;
  readonly suspension: Suspension | null;
  readonly standIn: StandInState;
  /** Why `guard` may be wrong, such as a read that RBAC denies. Null if it is certain. */
  readonly doubt: string | null;
  /** Whether `doubt` is only about the pods of holders. */
  readonly doubtsOnlyHolders?: boolean;
  /** By lock, the users that holders write as. `readProtection` adds those that matter. */
  readonly holders?: ReadonlyMap<string, Requester | null>;
}

interface Objects {
  readonly asked: Asked;
  readonly namespace: string;
  /** The namespace that the webhook configuration names. */
  readonly installedIn: string;
  readonly configuration: ObjectReadResult;
  readonly heartbeat: ObjectReadResult;
  /** Why the command's own attempt on the canary was not refused; null if it was, or could not be made. */
  readonly failure: CanaryFailure | null;
}

/**
 * @param asked the command's own findings about single API servers
 * @throws KubeError if the API server does not answer
 */
export async function readGuard(
  client: KubeClient,
  namespace: string,
  store: PolicyStore,
  asked: Asked = null,
): Promise<GuardReading> {
  const warnings: string[] = [];
  // The heartbeat can be ten seconds old. A dry run on the canary tells about this moment, if the user may make one.
  const attempt = await new CanaryLease(client, namespace).probe((each) => warnings.push(...each));
  const failure = attempt !== null && attempt !== 'proven' && isConclusive(attempt) ? attempt : null;
  const [nowMs, configuration, heartbeat, binding, standInObjects] = await Promise.all([
    timeOf(client),
    readObject(client, configurationPath),
    readHeartbeat(client, namespace),
    readObject(client, suspensionPlace(namespace).path),
    Promise.all(inertObjects.map((object) => readObject(client, pathOf(object)))),
  ]);
  const installedIn = namespaceOfCanary(objectOf(configuration)) ?? namespace;
  const isSuspended = binding.kind === 'found' && installedIn === namespace;
  const record = heartbeat.kind === 'found' ? recordOf(heartbeat.object['spec']) : null;
  const refusing = standInObjects.map(objectOf).filter((each) => each && nameOf(each) === standInNames.locks);
  // Without its parameter, the heartbeat, the stand-in refuses nothing.
  const scope = record && installedScope(refusing);
  const standIn = standInState(standInObjects, heartbeat, scope, isBeating(record, nowMs));
  const ownReport = typeof asked === 'string' ? null : asked;
  const servers = worseOf(ownReport, reportIn(objectOf(heartbeat), nowMs));
  // Findings are made only while some API server calls lockwarden. The command may have met the one that does not.
  const isCalledElsewhere = ownReport !== null || (servers?.uncalled.length ?? 0) > 0;
  const facts: GuardFacts = {
    // A user who may not read the configuration can still see a proof.
    configuration: configuration.kind === 'refused' ? 'unread' : objectOf(configuration),
    heartbeat: record,
    notedSkewMs: notedSkewMs(objectOf(heartbeat)),
    isProven: attempt === 'proven' || isCalledElsewhere ? true : failure && false,
    // A finding about one API server says more.
    isIntermittent:
      !servers?.uncalled.length && (asked === 'intermittent' || isIntermittent(objectOf(heartbeat), nowMs)),
    isUncalledEverywhere: asked === 'uncalled',
    isSuspended,
    standIn: scope,
    store,
    nowMs,
  };
  const guard = guardOf(facts);
  const lastProof = proofOf(record, nowMs);
  const isCalled = guard.webhook === 'called';
  const objects = { namespace, installedIn, configuration, heartbeat, failure, asked };
  const { failures: reported, doubt } = await readFailures(client, {
    namespace,
    configuration: objectOf(configuration),
    answered: attempt === 'proven' ? failuresIn(warnings) : null,
    nowMs: nowMs - notedSkewMs(objectOf(heartbeat)),
  });
  const failures = isCalled ? reported : [...reported, ...refusalOf(attempt)];
  const obstacle = isCalled ? null : await obstacleOf(client, objects, { ...guard, failures }, lastProof);
  const unproven = obstacle?.isUnprovable ? obstacle.why : null;
  return {
    nowMs,
    guard: { ...guardOf({ ...facts, servers }), failures },
    ...(isCalled && servers !== null && { servers }),
    obstacle,
    lastProof,
    suspension: isSuspended ? readSuspension(binding.object) : null,
    standIn,
    doubt: doubtOf(binding, guard.webhook === 'silent' ? heartbeat : null) ?? (isCalled ? doubt : unproven),
  };
}

/** An admission rule that stops the command's attempt on the canary usually stops those of the replicas too. */
function refusalOf(attempt: CanaryFailure | 'proven' | null): readonly Failure[] {
  if (attempt === null || attempt === 'proven' || !isStoppedByOthers(attempt.detail)) return [];
  return [{ replica: ownDryRun, task: 'Canary', reason: attempt.detail }];
}

function standInState(
  objects: readonly ObjectReadResult[],
  heartbeat: ObjectReadResult,
  scope: StandInScope | null,
  isAsleep: boolean,
): StandInState {
  // Replicas that want no stand-in keep no heartbeat.
  if (heartbeat.kind === 'missing') return 'Off';
  if ([heartbeat, ...objects].some(({ kind }) => kind === 'refused')) return 'Unknown';
  const found = objects.map(objectOf).filter((each) => each !== null);
  if (found.length < objects.length) return 'Missing';
  if (scope === null) return 'Off';
  return isAsleep ? 'Ready' : 'Awake';
}

function proofOf(record: LeaseRecord | null, nowMs: number): Proof | null {
  const atMs = instantOf(record?.renewTime ?? '');
  return record === null || atMs === null
    ? null
    : { at: instant(atMs), ageMs: nowMs - atMs, replica: record.holder };
}

function doubtOf(binding: ObjectReadResult, heartbeat: ObjectReadResult | null): string | null {
  if (heartbeat?.kind === 'refused') return `whether lockwarden is called is not known: ${heartbeat.why}`;
  return binding.kind === 'refused' ? `whether lockwarden is suspended is not known: ${binding.why}` : null;
}

async function obstacleOf(
  client: KubeClient,
  objects: Objects,
  guard: Guard,
  proof: Proof | null,
): Promise<Obstacle> {
  const { namespace, installedIn, configuration, heartbeat } = objects;
  if (installedIn !== namespace)
    return {
      kind: 'Elsewhere',
      awaited: `an installation in \`${namespace}\``,
      why: `lockwarden is installed in \`${installedIn}\`, not in \`${namespace}\``,
    };
  const isEmpty = heartbeat.kind === 'missing';
  if (isEmpty && (await readObject(client, `/api/v1/namespaces/${namespace}`)).kind === 'missing') {
    const awaited = `the namespace \`${namespace}\``;
    return { kind: 'NotInstalled', awaited, why: `${awaited} does not exist` };
  }
  const name = 'the webhook configuration `lockwarden`';
  if (configuration.kind === 'missing')
    return { kind: isEmpty ? 'NotInstalled' : 'TurnedOff', awaited: name, why: `${name} does not exist` };
  if (guard.webhook === 'absent') {
    const why = `${name} has no entries yet: the leader fills it in once it can serve`;
    return { kind: 'Starting', awaited: `the leader to fill in ${name}`, why };
  }
  const isUnread = heartbeat.kind === 'refused' && objects.failure === null;
  const kind = isUnread ? 'Unread' : heartbeat.kind === 'found' && proof === null ? 'Starting' : 'Down';
  const awaited = 'proof that an API server asks lockwarden';
  const isBlocked = blockerOf(guard.failures ?? [], 'proof') !== undefined;
  if (!isBlocked || isUnread || objects.failure !== null || proof?.replica === '')
    return { kind, awaited, why: whyUnproven(objects, proof) };
  const why = 'requests for lockwarden’s own Leases fail, so nothing can prove that API servers call it';
  return { kind, awaited, why, isUnprovable: true };
}

function whyUnproven({ heartbeat, failure, asked }: Objects, proof: Proof | null): string {
  const advice = 'the cause is not known, but a replica that runs logs it as `canary not proven`';
  const cause = failure === null ? advice : describeFailedCall(failure);
  if (asked === 'intermittent')
    return `calls fail on and off at one and the same API server, as when a replica hangs: ${cause}`;
  if (proof?.replica === '' && awakeUntilIn(objectOf(heartbeat), Infinity) > 0) {
    return `calls have failed on and off, and must work for up to a minute before they count: ${cause}`;
  }
  if (proof?.replica === '') return `the last replica was stopped ${span(proof.ageMs)} ago`;
  if (failure !== null) return describeFailedCall(failure);
  if (heartbeat.kind === 'refused') return `the last proof cannot be read: ${heartbeat.why}`;
  if (heartbeat.kind === 'missing')
    return `\`lease/${heartbeatLeaseName}\` does not exist, so there is no proof: no replica runs, replicas cannot create it, or they run with --stand-in=false`;
  if (proof === null) return `no API server has asked lockwarden yet; ${advice}`;
  return `no API server has asked lockwarden for ${span(proof.ageMs)}; ${advice}`;
}
