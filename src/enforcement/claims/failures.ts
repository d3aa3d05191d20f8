/** The tasks of a replica that can fail, and what each failure means for a claim of protection. Pure. */
import { lockKinds, type LockKind } from '../../core/lock.ts';
import { printable } from '../../text/print/text.ts';

interface TaskTraits {
  /** The task in words that can follow "cannot", such as "look up pods". */
  readonly words: string;
  /** The kinds of lock that may be stolen in two steps while the task fails. */
  readonly opens?: readonly LockKind[];
  /** Whether the replica may then judge by other settings than the stored ones. */
  readonly outdatesSettings?: true;
  /** What the task's failure may prevent: the API servers' `calls` of the webhook, or the `proof` that those work. */
  readonly blocks?: 'calls' | 'proof';
}

/** The tasks of a replica. The keys are public: JSON, metric labels and stored reports have them. */
const tasks = {
  PodLookups: { words: 'look up pods', opens: lockKinds },
  FactWrites: { words: 'write shared facts', opens: lockKinds },
  FactWatch: { words: 'watch shared facts', opens: lockKinds },
  LeaseWatch: { words: 'watch Leases', opens: ['Lease'] },
  ConfigMapWatch: { words: 'watch ConfigMaps', opens: ['ConfigMap'] },
  EndpointsWatch: { words: 'watch Endpoints', opens: ['Endpoints'] },
  PolicyWatch: { words: 'watch policies or namespaces', outdatesSettings: true },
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
} as const satisfies Record<string, TaskTraits>;

export type ReplicaTask = keyof typeof tasks;

export const replicaTaskNames = Object.keys(tasks) as readonly ReplicaTask[];

export interface ReplicaTaskFailure {
  readonly replica: string;
  /** The name of the task that fails: a `ReplicaTask`, or one that only a later release knows. */
  readonly task: string;
  /** The error, with the API server's own words. */
  readonly reason: string;
}

/** LIMIT: a rejection by a quota or an admission policy has about 250 characters. */
export const failureReasonLengthMax = 400;

export function failedTaskTraitsOf({ task }: ReplicaTaskFailure): TaskTraits {
  return Object.hasOwn(tasks, task)
    ? tasks[task as ReplicaTask]
    : { words: `do its task ${printable(task, 64)}` };
}

export function failureWeakensProtection(failure: ReplicaTaskFailure): boolean {
  const { opens, outdatesSettings = false } = failedTaskTraitsOf(failure);
  return opens !== undefined || outdatesSettings;
}

/** The failure that limits protection most. */
export function worstFailureOf(failures: readonly ReplicaTaskFailure[]): ReplicaTaskFailure | undefined {
  return (
    failures.find((each) => failedTaskTraitsOf(each).outdatesSettings) ??
    failures.find(failureWeakensProtection)
  );
}

/** A failure as printable text, such as `cannot look up pods: …`. */
export function describeFailure(failure: ReplicaTaskFailure): string {
  return `cannot ${failedTaskTraitsOf(failure).words}: ${printable(failure.reason, failureReasonLengthMax)}`;
}

/** Why nobody can tell by which settings the replicas judge; null if they follow the stored policies. */
export function whySettingsMayBeStale(failures: readonly ReplicaTaskFailure[] = []): string | null {
  const failure = failures.find((each) => failedTaskTraitsOf(each).outdatesSettings);
  return failure === undefined ? null : `a replica ${describeFailure(failure)}`;
}

/** Stands in the place of a replica's name if a command has tried the replica's write itself. */
export const replicaNameForCommandDryRun = 'a dry run by this command';

/** A failure without its reason, such as `a replica cannot look up pods`. */
export function failureHeadlineOf(failure: ReplicaTaskFailure): string {
  return `${failure.replica === replicaNameForCommandDryRun ? replicaNameForCommandDryRun : 'a replica'} cannot ${failedTaskTraitsOf(failure).words}`;
}

export function findFailureThatBlocks(
  failures: readonly ReplicaTaskFailure[],
  what: 'calls' | 'proof',
): ReplicaTaskFailure | undefined {
  return failures.find((each) => failedTaskTraitsOf(each).blocks === what);
}
