/**
 * Gathers for `lockwarden certs` what lockwarden's own objects say about its webhooks, replicas, leader and certificates. An "authority" is
 * a CA, and the "leaf" is the serving certificate that it signs. Pure.
 */
import type { KubeObject, Lease, ObjectMeta, Secret, Webhook } from '../../kube-client/objects.ts';
import { timestampToUnixMs } from '../../kube-client/unix-ms.ts';
import { objectAt } from '../../general/json.ts';
import type { CaSecretReading, CaSecretState } from '../../certificates/authority-state.ts';
import { caBundleOfWebhook } from '../../certificates/observed-bundle.ts';
import {
  rotationPhaseOf,
  rotationPhases,
  type RotationPhase,
  type RotationRequest,
} from '../../certificates/plan.ts';
import { parseCaSecret } from '../../certificates/read-authority.ts';
import { rotationRequestIn } from '../../certificates/secret-store.ts';
import { leaseRecordFromSpec } from '../../election/record.ts';
import {
  installedVersionOf,
  reportsWithoutOldAdvice,
} from '../../inspect/cluster/snapshot/health/outdated-replicas.ts';
import { deployedFlagsOf } from '../../inspect/cluster/snapshot/health/replica-flags.ts';
import { livingReplicas, readReplicaReports, type ReplicaReport } from '../../webhook/replica/presence.ts';
import type { CertObjects } from '../../inspect/cluster/reading/installation.ts';
import { foundOrNull, type ObjectRead } from '../../inspect/cluster/snapshot/object-read.ts';

/** What the API server expects of one webhook's certificate: `bundle` has the trusted CAs as PEM, and `host` is the name that it calls. */
export type WebhookTrust = Readonly<Record<'name' | 'bundle' | 'host', string>>;

/** What lockwarden's objects say about its certificates. A field is null if the user may not read its object. */
export interface CertsFacts extends Pick<CertObjects, 'namespace' | 'namespaceExists' | 'nowMs'> {
  /** An error message for each object that the user may not read. */
  readonly readErrors: readonly string[];
  readonly entries: readonly WebhookTrust[] | null;
  /** Where an external certificate comes from. Null if lockwarden issues its own; only then can `authority`, `state` and `phase` be set. */
  readonly external: string | null;
  /** Whether the CA's Secret is missing, broken or usable. `state` is the content of a usable one. */
  readonly authority: CaSecretReading | null;
  readonly state: CaSecretState | null;
  readonly phase: RotationPhase | null;
  /** The latest request for a rotation, handled or not. */
  readonly request: RotationRequest | null;
  readonly secretWrittenAtMs: number | null;
  readonly replicas: readonly ReplicaReport[] | null;
  /** The replicas that have reported recently. */
  readonly alive: readonly ReplicaReport[];
  /** The live replicas that are not shutting down, or all if every one is. After a rollout, old pods seem alive for up to two minutes. */
  readonly staying: readonly ReplicaReport[];
  readonly leader: ReturnType<typeof leaderOf> | null;
  /** The leader's report, which has its plan for the next rotation. */
  readonly leading: ReplicaReport | null;
}

export function certsFactsOf(installation: CertObjects): CertsFacts {
  const { namespace, namespaceExists, nowMs, configuration, secret, lease } = installation;
  const reads = [configuration, secret, installation.replicas, lease];
  const entries = parse(configuration, (object) => (object?.webhooks ?? []).map(entryOf));
  const manifests = {
    installed: installedVersionOf(foundOrNull(configuration)),
    flags: deployedFlagsOf(installation.deployment ?? null),
  };
  const replicas = parse(installation.replicas, (roster) =>
    reportsWithoutOldAdvice(readReplicaReports(roster), manifests),
  );
  const alive = livingReplicas(replicas ?? [], nowMs);
  const leader = parse(lease, (object) => leaderOf(object, nowMs));
  const leading = replicas?.find(({ name }) => leader?.leads && name === leader.replica) ?? null;
  const staying = alive.every(({ leaves }) => leaves) ? alive : alive.filter(({ leaves }) => !leaves);
  const latest = staying.length > 0 ? staying : (replicas ?? []);
  const external = latest.find((each) => each.brought !== undefined)?.brought ?? null;
  const authority =
    external === null ? parse(secret, (object) => parseCaSecret(object?.data ?? {}, nowMs)) : null;
  return {
    namespace,
    namespaceExists,
    nowMs,
    readErrors: [...new Set(reads.flatMap((each) => (each.kind === 'unread' ? [each.why] : [])))],
    entries,
    external,
    authority,
    state: authority?.kind === 'state' ? authority.state : null,
    phase: external === null ? (storedPhase(authority, entries, nowMs) ?? reportedPhase(leading)) : null,
    request: parse(secret, rotationRequestIn),
    secretWrittenAtMs: parse(secret, writtenAtMs),
    replicas,
    alive,
    staying,
    leader,
    leading,
  };
}

/** Parses an object, which is null if it does not exist. Returns null without parsing if it could not be read. */
function parse<From, To>(result: ObjectRead<From>, parser: (object: From | null) => To): To | null {
  if (result.kind === 'unread') return null;
  return parser(foundOrNull(result));
}

function storedPhase(authority: CaSecretReading | null, entries: WebhookTrust[] | null, nowMs: number) {
  if (authority === null || (authority.kind === 'state' && entries === null)) return null;
  return rotationPhaseOf({ authority, bundles: entries?.map(({ bundle }) => bundle) ?? [], nowMs });
}

function reportedPhase(leading: ReplicaReport | null): RotationPhase | null {
  const phase = leading?.plan?.phase ?? '';
  return Object.hasOwn(rotationPhases, phase) ? (phase as RotationPhase) : null;
}

/**
 * SOURCE: the host name by which the API server calls a webhook's Service:
 * https://kubernetes.io/docs/reference/access-authn-authz/extensible-admission-controllers/#service-reference
 */
function entryOf(entry: Webhook): WebhookTrust {
  const { url = '', service } = entry.clientConfig ?? {};
  const host =
    URL.parse(url)?.hostname.replace(/^\[(.*)\]$/u, '$1') ??
    `${service?.name ?? ''}.${service?.namespace ?? ''}.svc`;
  return { name: entry.name ?? '', bundle: caBundleOfWebhook(entry), host };
}

/**
 * LIMIT: the leader still counts for this long after its lease has expired, because the API server's time has only whole seconds, and a
 * renewal takes a moment to be written.
 */
const lateMs = 2_000;

function leaderOf(lease: Lease | null, nowMs: number) {
  const { holder, renewTime, durationSeconds } = leaseRecordFromSpec(lease?.spec);
  const identity = holder || null;
  const ownsRenewal = ({ fieldsV1 }: Stamp) => 'f:renewTime' in objectAt(fieldsV1, 'f:spec');
  const renewedAtMs = stampedAtMs(lease, ownsRenewal) ?? timestampToUnixMs(renewTime);
  const durationMs = durationSeconds * 1_000;
  const leads = identity !== null && renewedAtMs !== null && nowMs - renewedAtMs <= durationMs + lateMs;
  return { identity, replica: identity?.replace(/_[^_]*$/, '') ?? null, renewedAtMs, leads };
}

function writtenAtMs(secret: Secret | null): number | null {
  const stamp = stampedAtMs(secret, ({ manager }) => manager === 'lockwarden');
  return stamp ?? timestampToUnixMs(secret?.metadata?.creationTimestamp);
}

type Stamp = NonNullable<ObjectMeta['managedFields']>[number];

/** The newest time among the matching managedFields entries. The API server sets these, not the client. */
function stampedAtMs(object: KubeObject | null, matches: (entry: Stamp) => boolean): number | null {
  const entries = (object?.metadata?.managedFields ?? []).filter(matches);
  const stamps = entries.flatMap((entry) => timestampToUnixMs(entry.time) ?? []);
  return stamps.length === 0 ? null : Math.max(...stamps);
}
