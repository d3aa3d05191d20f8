/** lockwarden's own objects as a command has read them, with the results of its dry runs. */
import type { LockRef } from '../../../core/lock.ts';
import type { Suspension } from '../../../webhook/judge/suspension.ts';
import type { ApiServerReport } from '../../../webhook/heartbeat/server-report.ts';
import type { Owner } from '../../../kube-client/owner.ts';
import type {
  ConfigMap,
  Deployment,
  Lease,
  Namespace,
  WebhookConfiguration,
} from '../../../kube-client/objects.ts';
import type { AdmissionObject } from '../../../webhook/registration/admission-paths.ts';
import type { ReplicaTaskFailure } from '../../../webhook/replica/tasks.ts';
import type { Lockout } from '../../../features/lockouts/lockout.ts';
import type { Confinement } from '../../../features/stand-in/confinement.ts';
import type { CanaryCheckFailure } from '../../../webhook/canary/canary-outcome.ts';
import type { UnreadData } from './limits.ts';
import type { ReplicaPods } from './health/replica-pods.ts';
import type { ObjectRead } from './object-read.ts';
import { canaryWebhookName } from '../../../webhook/registration/webhook-configuration.ts';

/**
 * The result of `checkApiServers`: a report on each API server, or one of these:
 * - `uncalled`: the call failed on every connection.
 * - `intermittent`: calls fail now and then regardless of the server, as when a replica hangs.
 * - Null: no result, as for a user who may not make the dry runs.
 */
export type ApiServerCheck = ApiServerReport | 'uncalled' | 'intermittent' | null;

/**
 * Two installations in one cluster. A second installation takes over the ClusterRoleBinding, but its replicas leave the webhook
 * configuration to the first.
 */
export interface InstallationConflict {
  /** The namespace in the webhook configuration. */
  readonly registered: string;
  /** The namespace in the ClusterRoleBinding. */
  readonly bound: string;
  /** Whether the namespace `registered` is gone. Also true while it is being deleted, which nobody can stop. */
  readonly isRegisteredGone: boolean;
}

/** What is left of an installation whose namespace is gone. */
export interface InstallationRemains {
  readonly owner: Owner | null;
}

export interface PodRestart {
  readonly pod: string;
  readonly message: string;
}

/** Why lockwarden has no pods, worded to follow "lockwarden" in a sentence. */
export type NoPods = 'is scaled to zero' | 'has no Deployment';

export interface LeftOverEntry {
  readonly headline: string;
  readonly remedy: string;
}

/** What keeps a restart of the pods from being the next step if their tokens are rejected. */
export type TokenRepair = 'AccountMissing' | 'PodsLeaving' | 'NoDeployment';

/** A lock that somebody other than its holder has deleted or released, and whose lease may still be live. */
export interface ReservedLock {
  readonly lock: LockRef;
  /** How long the lease can still last. */
  readonly leftMs: number;
}

export interface HealthObjects {
  /** The namespace in which the command expects lockwarden to be installed. */
  readonly namespace: string;
  /** The API server's time after the last read. */
  readonly nowMs: number;
  readonly namespaceObject: ObjectRead<Namespace>;
  readonly configuration: ObjectRead<WebhookConfiguration>;
  /** The suspension of the whole cluster. */
  readonly suspension: ObjectRead<Suspension>;
  /** The suspensions of single namespaces. */
  readonly namespaceSuspensions: ObjectRead<readonly Suspension[]>;
  /** The locks that stay reserved when a suspension ends. Only `status` reads them, and only during one. */
  readonly reservedLocks?: readonly ReservedLock[];
  readonly standIn: readonly ObjectRead<AdmissionObject>[];
  /** The ConfigMap in which replicas report their status. */
  readonly roster: ObjectRead<ConfigMap>;
  /** The pods of the replicas. Absent if they were not read, or are not known to be the replicas in the roster. */
  readonly replicaPods?: ReplicaPods;
  /** lockwarden's Deployment. Null if it is missing or cannot be read. */
  readonly deployment?: Deployment | null;
  /** The declared components. Null if they are not known. They are read only if a replica cannot watch ConfigMaps or Endpoints. */
  readonly components?: readonly string[] | null;
  readonly lockouts: ObjectRead<ConfigMap>;
  /** The current lockouts as Events show them. They are read only if `lockouts` could not be, and null if that has failed too. */
  readonly lockoutsInEvents?: readonly Lockout[] | null;
  readonly bypasses: ObjectRead<ConfigMap>;
  readonly heartbeat: ObjectRead<Lease>;
  readonly installations: InstallationConflict | null;
  /** What is left of the installation. It is read only if the namespace is missing or being deleted. */
  readonly remains?: InstallationRemains | null;
  /** The result of the command's own theft of the canary. Null if the user may not make that dry run. */
  readonly canary: 'proven' | CanaryCheckFailure | null;
  readonly canaryWarnings: readonly string[];
  /** What the command's own dry runs on several connections have shown of the API servers. */
  readonly apiServerCheck: ApiServerCheck;
  /** Nothing confirms that the stand-in sees the latest heartbeat. Only `status` tests that. */
  readonly isStandInUnproven?: boolean;
  /** An API server is proven to apply no admission policies. Only `status` tests that. */
  readonly isPluginOff?: boolean;
  /** Why new pods of lockwarden cannot start. Commands other than `status` read that only while lockwarden is starting. */
  readonly podFailure?: string;
  /** A pod that restarts. It is read together with `podFailure`. */
  readonly podRestart?: PodRestart;
  /** Why there are no pods. It is read only while lockwarden is starting or down. */
  readonly noPods?: NoPods;
  /** What stands in the way of restarting the pods. Only `status` reads that, and only if the replicas' tokens are rejected. */
  readonly tokenRepair?: TokenRepair;
  /** Whether lockwarden's ServiceAccount is confined. Only `status` tests that. */
  readonly account?: Confinement;
  /** A webhook against provable thefts that is left over. Only `status` sets this. */
  readonly leftOver?: LeftOverEntry;
  /** Failures of replicas that the command has detected itself, such as lost permissions. */
  readonly foundFailures: readonly ReplicaTaskFailure[];
  readonly limits: readonly UnreadData[];
}

/** The namespace of the Service that the webhooks call. Null if they call a URL, or there are none. */
export function serviceNamespaceOf(configuration: WebhookConfiguration | null): string | null {
  return configuration?.webhooks?.[0]?.clientConfig?.service?.namespace ?? null;
}

/** What has happened to a lost namespace, worded to end a sentence about it. */
export type NamespaceLoss = 'was deleted' | 'is being deleted';

/** Whether a namespace was deleted or is being deleted. Null if it is usable. */
export function namespaceLossOf(namespace: Namespace | null): NamespaceLoss | null {
  if (namespace === null) return 'was deleted';
  return namespace.status?.phase === 'Terminating' ? 'is being deleted' : null;
}

/**
 * Reads lockwarden's namespace from the selector of the canary's webhook. That also works for a process outside the cluster, which has
 * neither a Service nor a ClusterRoleBinding.
 */
export function selectorNamespaceOf(configuration: WebhookConfiguration | null): string | null {
  const entry = configuration?.webhooks?.find(({ name }) => name === canaryWebhookName);
  return entry?.namespaceSelector?.matchExpressions?.[0]?.values?.[0] ?? null;
}
