/** The tasks of a replica that can fail, and how each failure weakens the protection that lockwarden reports. Pure. */
import { lockKinds, type LockKind } from '../../core/lock.ts';
import { printable } from '../../text/print/text.ts';

interface TaskTraits {
  /** Words that can follow "cannot", such as "look up pods". */
  readonly words: string;
  /** The kinds of lock that can be stolen in two steps (such as delete, then create) while the task fails. */
  readonly opens?: readonly LockKind[];
  /** Set if the replica may check writes against outdated policies while the task fails. */
  readonly outdatesSettings?: true;
  /** What a failure may prevent: that API servers call the webhook, or that the canary proves it. */
  readonly blocks?: 'calls' | 'proof';
}

/** All tasks. The keys are public API: JSON output, metric labels and stored reports use them. */
const tasks = {
  PodLookups: { words: 'look up pods', opens: lockKinds },
  FactWrites: { words: 'write shared facts', opens: lockKinds },
  FactWatch: { words: 'watch shared facts', opens: lockKinds },
  LeaseWatch: { words: 'watch Leases', opens: ['Lease'] },
  ConfigMapWatch: { words: 'watch ConfigMaps', opens: ['ConfigMap'] },
  EndpointsWatch: { words: 'watch Endpoints', opens: ['Endpoints'] },
  PolicyWatch: { words: 'watch policies or namespaces', outdatesSettings: true },
  CallKey: { words: 'recognise the calls of API servers', opens: lockKinds },
  Heartbeat: { words: 'renew the heartbeat', blocks: 'proof' },
  Canary: { words: 'use the canary', blocks: 'proof' },
  Certificates: { words: 'keep the Secret with the certificates', blocks: 'calls' },
  CertificateSource: { words: 'use the certificate from its Secret or folder', blocks: 'calls' },
  WebhookConfiguration: { words: 'keep the webhook configuration', blocks: 'calls' },
  Election: { words: 'take part in lockwarden’s own election', blocks: 'calls' },
  StandIn: { words: 'keep the stand-in' },
  ReplicaReports: { words: 'write the list of replicas' },
  BypassReports: { words: 'report bypasses' },
  LockoutReports: { words: 'report locks without a leader' },
  Summary: { words: 'save the summary' },
  PolicyStatus: { words: 'update the conditions of policies' },
  Features: { words: 'run all its features' },
} as const satisfies Record<string, TaskTraits>;

export type ReplicaTask = keyof typeof tasks;

export const replicaTaskNames = Object.keys(tasks) as readonly ReplicaTask[];

/** Why a task fails. Replicas store these names. A command gives the last two to a failure whose advice it has removed. */
export const failureCauses = [
  'TokenRejected',
  'PermissionMissing',
  // Any other error of the API server or the network.
  'RequestFailed',
  'Emptied',
  'Other',
  'ReplicaOutdated',
  'PermissionRemoved',
] as const;

export type FailureCause = (typeof failureCauses)[number];

export interface FailureReason {
  /** Why the task fails, including the API server's own words. It is for people, and may have advice. */
  readonly reason: string;
  /** Absent if the replica has stored none that this release knows. */
  readonly cause?: FailureCause | undefined;
  /** With `PermissionMissing`: the reason without its advice. */
  readonly denial?: string | undefined;
  /** With `Emptied`: the field manager that empties the webhook configuration, if it is known. */
  readonly writer?: string | undefined;
}

export interface ReplicaTaskFailure extends FailureReason {
  readonly replica: string;
  /** A `ReplicaTask`, or a name that only a later release knows. */
  readonly task: string;
}

/** LIMIT: a rejection by a quota or an admission policy has about 250 characters. */
export const failureReasonLengthMax = 400;

export function taskTraitsOf({ task }: ReplicaTaskFailure): TaskTraits {
  return Object.hasOwn(tasks, task)
    ? tasks[task as ReplicaTask]
    : { words: `do its task ${printable(task, 64)}` };
}

function weakensProtection(failure: ReplicaTaskFailure): boolean {
  const { opens, outdatesSettings = false } = taskTraitsOf(failure);
  return opens !== undefined || outdatesSettings;
}

/** The failure that weakens the protection of locks most; undefined if none does. */
export function worstFailureOf(failures: readonly ReplicaTaskFailure[]): ReplicaTaskFailure | undefined {
  return failures.find((each) => taskTraitsOf(each).outdatesSettings) ?? failures.find(weakensProtection);
}

/** Printable text, such as `cannot look up pods: …`. */
export function describeFailure(failure: ReplicaTaskFailure): string {
  return `cannot ${taskTraitsOf(failure).words}: ${printable(failure.reason, failureReasonLengthMax)}`;
}

/** Why a replica may be using outdated policies, or null if no failure suggests that. */
export function whySettingsMayBeStale(failures: readonly ReplicaTaskFailure[] = []): string | null {
  const failure = failures.find((each) => taskTraitsOf(each).outdatesSettings);
  return failure === undefined ? null : `a replica ${describeFailure(failure)}`;
}

/** Shown instead of a replica's name if a command found the failure itself, by trying the replica's write as a dry run. */
export const dryRunReplicaName = 'a dry run by this command';

/** Describes a failure without its reason, such as `a replica cannot look up pods`. */
export function failureHeadlineOf(failure: ReplicaTaskFailure): string {
  return `${failure.replica === dryRunReplicaName ? dryRunReplicaName : 'a replica'} cannot ${taskTraitsOf(failure).words}`;
}

/** The first failure that may keep API servers from calling the webhook (`calls`), or the canary from proving it (`proof`). */
export function findBlockingFailure(
  failures: readonly ReplicaTaskFailure[],
  what: 'calls' | 'proof',
): ReplicaTaskFailure | undefined {
  return failures.find((each) => taskTraitsOf(each).blocks === what);
}
