/**
 * Answers `lockwarden review --may-enforce`: whether a cluster or a namespace can change from audit-only to enforcing, judging by the
 * recorded writes and the present policies.
 */
import { loggedLockName } from '../../features/diagnosis/checked-writes.ts';
import { formatPolicyAsYaml, type ExceptionPolicy } from '../../inspect/locks/exception.ts';
import { enforcementLabel, isExcludedNamespace } from '../../policy/built-in.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import {
  ignoringRepeats,
  timeCoverageOf,
  totalLengthMs,
  clipPeriods,
  type TimeCoverage,
} from '../../features/summary/coverage.ts';
import { joinWords } from '../../text/print/words.ts';
import { kubeconfigOf, withKubeClient } from '../../inspect/cluster/connect.ts';
import {
  defaultRemedyInSource,
  policyToEdit,
  readPolicies,
  type LoadedPolicies,
  realPoliciesIn,
} from '../../inspect/cluster/policies.ts';
import { PolicyPredictor, logPredictor, holdsBackEnforcement, type RejectionPredictor } from './enforcing.ts';
import { loggedLockKey, type LockLogEntry, type LoggedViolation } from '../../inspect/logs/entry.ts';
import { NewestLogEntries } from '../../inspect/logs/newest.ts';
import { readPeriod } from './read-period.ts';
import { countWrites, isDuplicateIdentityRejection } from '../../inspect/logs/rejections.ts';
import { logPeriodStartMs, type LogSourceOptions, type LogReaderIo } from '../../inspect/logs/source.ts';

export interface MayEnforceReport {
  /** `yes` only if lockwarden's records cover the period, some lock changed hands in it, and no write would be rejected. */
  readonly answer: 'yes' | 'no' | 'not known';
  /** Null means the whole cluster. */
  readonly namespace: string | null;
  /** Also true if namespaces could not be read. */
  readonly namespaceExists: boolean;
  readonly coverage: TimeCoverage;
  readonly changesJudged: number;
  readonly refused: readonly RejectedWrites[];
  /** The YAML of the exceptions that would let the rejected writes pass. */
  readonly policies: string;
  /** Null if the policies could not be read. */
  readonly heldBackBy: HeldBackBy | null;
}

export interface RejectedWrites {
  readonly lock: string;
  readonly requester: string;
  readonly reasons: readonly string[];
  readonly count: number;
  readonly firstSeen: string;
  readonly lastSeen: string;
  /** That of the first write, for `lockwarden review show`. */
  readonly reviewUid: string;
  /** Whether one of the suggested exceptions would allow these writes. */
  readonly hasPolicy: boolean;
}

export interface HeldBackBy {
  /** What sets the default enforcement: a label of lockwarden's namespace, or a flag of the replicas. Null if the default is Deny. */
  readonly byDefault: 'label' | 'flag' | null;
  readonly policies: readonly string[];
  /** What to change so that it lasts, as clauses. */
  readonly changes: readonly string[];
}

/**
 * LIMIT: records may be missing for this share of the period, which is ten minutes of a week. A restart of the control plane must not cost
 * another week of waiting.
 */
const unseenShareMax = 0.001;

/**
 * Even a short gap is too much if records were dropped, a write bypassed the webhook, or log lines are damaged, because each may hide a
 * violation.
 */
export function isCoverageEnough(coverage: TimeCoverage): boolean {
  const { gaps } = ignoringRepeats(coverage);
  return (
    totalLengthMs(gaps) <= unseenShareMax * totalLengthMs([coverage]) &&
    gaps.every(({ cause }) => !['Overflow', 'Bypassed', 'Unreadable'].includes(cause))
  );
}

/** Works whatever the cluster's default is. */
export function enforcingPolicyFor(namespace: string): ExceptionPolicy {
  const ref = { kind: 'LockPolicy', namespace, name: 'enforce' } as const;
  return { ref, spec: { enforcement: 'Deny' }, comments: [`Enforces the rules in ${namespace}.`] };
}

type ClusterPolicies = Omit<LoadedPolicies, 'errors'>;

/** Null if the user may not read all policies and namespace labels. @throws KubeError */
export async function tryReadPolicies(
  sources: LogSourceOptions,
  io: LogReaderIo,
): Promise<ClusterPolicies | null> {
  const { caveats, ...policies } = await withKubeClient(kubeconfigOf(sources), (client) =>
    readPolicies(client, sources.namespace ?? null, sources.lockwardenNamespace),
  );
  if (caveats[0] === undefined) return policies;
  io.onCaveat(caveats[0]);
  return null;
}

/** @throws LockwardenError if there are no logs or saved records to read; KubeError if a request to the cluster fails */
export async function checkMayEnforce(sources: LogSourceOptions, io: LogReaderIo): Promise<MayEnforceReport> {
  const { namespace = null, lockwardenNamespace } = sources;
  const policies = await tryReadPolicies(sources, io);
  const store = policies?.store ?? null;
  const added = namespace === null ? [] : [enforcingPolicyFor(namespace)];
  const enforcing = store === null ? logPredictor : new PolicyPredictor(store, lockwardenNamespace, added);
  const startMs = logPeriodStartMs(sources, io) ?? 0;
  const isRejected = (entry: LockLogEntry): entry is LoggedViolation =>
    entry.kind === 'rejection' &&
    entry.lastMs >= startMs &&
    !entry.record.dryRun &&
    !isDuplicateIdentityRejection(entry.record) &&
    (namespace === null || entry.record.namespace === namespace) &&
    enforcing.rejectionsOf(entry.record).length > 0;

  const logged = new NewestLogEntries();
  const onEntry = (entry: LockLogEntry): void => {
    if (isRejected(entry)) logged.add(entry);
  };
  const reading = await readPeriod(sources, io, { onEntry });
  const { summarised, changes } = reading;
  const coverage = whileJudged(reading.coverage, namespace, policies);
  const rejections = [...logged.entries(), ...summarised].filter(isRejected).sort((a, b) => a.atMs - b.atMs);
  const byLock = [...Map.groupBy(rejections, ({ record }) => loggedLockKey(record)).values()];
  const locks = byLock.map((each) => rejectionsOfLock(each, enforcing));
  const isKnown = isCoverageEnough(coverage) && changes > 0 && store !== null;
  return {
    answer: rejections.length > 0 ? 'no' : isKnown ? 'yes' : 'not known',
    namespace,
    namespaceExists: namespace === null || store?.hasNamespace(namespace) !== false,
    coverage,
    changesJudged: changes,
    refused: locks.flatMap(({ refused }) => refused),
    policies: locks
      .flatMap(({ exception }) => (exception ? formatPolicyAsYaml(exception) : []))
      .join('---\n'),
    heldBackBy: policies && heldBackIn(policies, sources),
  };
}

/**
 * In a namespace that is excluded by default, such as kube-system, only the time since a policy has named it counts, because the webhook
 * was not called for it before.
 */
function whileJudged(
  coverage: TimeCoverage,
  namespace: string | null,
  policies: ClusterPolicies | null,
): TimeCoverage {
  if (namespace === null || policies === null || !isExcludedNamespace(namespace)) return coverage;
  const naming = policies.store
    .policiesFor(namespace)
    .filter(({ spec }) => spec.match?.namespaces?.includes(namespace) === true)
    .map(({ ref }) => describePolicy(ref));
  const created = policies.statuses.filter(({ policy }) => naming.includes(policy));
  const fromMs = Math.min(...created.map(({ createdMs }) => createdMs ?? Infinity));
  return timeCoverageOf(coverage, clipPeriods({ fromMs, toMs: coverage.toMs }, coverage.seen), coverage.gaps);
}

function rejectionsOfLock(
  rejections: readonly LoggedViolation[],
  enforcing: RejectionPredictor,
): { readonly refused: readonly RejectedWrites[]; readonly exception: ExceptionPolicy | null } {
  const exception = enforcing.exceptionFor(rejections.map(({ record }) => record));
  const refused = [...Map.groupBy(rejections, ({ record }) => record.requester).values()].map((group) => {
    const { record: first } = group.reduce((a, b) => (b.atMs < a.atMs ? b : a));
    return {
      lock: loggedLockName(first),
      requester: first.requester,
      reasons: [...new Set(group.flatMap(({ record }) => enforcing.rejectionsOf(record)))].sort(),
      count: countWrites(group),
      firstSeen: first.firstSeen,
      lastSeen: group.reduce((a, b) => (b.lastMs > a.lastMs ? b : a)).record.lastSeen,
      reviewUid: first.reviewUid,
      hasPolicy: exception !== null,
    };
  });
  return { refused, exception };
}

function heldBackIn(
  loaded: ClusterPolicies,
  { namespace, lockwardenNamespace }: LogSourceOptions,
): HeldBackBy {
  const { store } = loaded;
  const all = realPoliciesIn(store).flatMap(({ inForce }) => inForce ?? []);
  const policies = (namespace === undefined ? all : store.policiesFor(namespace)).filter(
    holdsBackEnforcement,
  );
  const source = store.labelsOf(lockwardenNamespace)[enforcementLabel] === undefined ? 'flag' : 'label';
  const byDefault = store.enforcement === 'Deny' ? null : source;
  const names = policies.map(({ ref }) => describePolicy(ref)).sort();
  const byHand = {
    flag: 'remove --enforcement from the replicas (the Helm value auditOnly)',
    label: `run \`kubectl label namespace ${lockwardenNamespace} ${enforcementLabel}-\``,
  };
  const toEdit = joinWords(names.map((name) => policyToEdit(loaded, name)));
  const changes = [
    ...(names.length > 0 ? [`set \`enforcement: Deny\` in ${toEdit}`] : []),
    ...(byDefault === null ? [] : [defaultRemedyInSource(loaded, lockwardenNamespace) ?? byHand[byDefault]]),
  ];
  return { byDefault, policies: names, changes };
}
