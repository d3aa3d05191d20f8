/**
 * Builds the policies that `lockwarden preflight` suggests: exceptions for clients that would have been rejected, and the profile `Strict`
 * for those that behave like client-go. Each has a comment with its reason, and passes `lockwarden lint`.
 */
import { describeLock, hasRecordInAnnotation } from '../../../core/lock.ts';
import { enforcementSeverity } from '../../../core/reasons.ts';
import type { ClusterLockPolicySpec } from '../../../policy/api.ts';
import { parsePolicy } from '../../../policy/policy.ts';
import { parseDurationMs } from '../../../policy/duration.ts';
import type { PolicyRef } from '../../../policy/policy-ref.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { isServiceAccount } from '../../../inspect/locks/candidacy.ts';
import {
  camelExplanation,
  camelTakeoverBy,
  describeLeftOut,
  leftOutWritersOf,
  exemptionsToKeep,
  formatPolicyAsYaml,
} from '../../../inspect/locks/exception.ts';
import { generatedPatternOf, priceOfTolerance, propose } from '../../../inspect/locks/proposal.ts';
import type { PastWriteChecker } from '../past-writes/past-write-checker.ts';
import type { PreflightLock } from './lock-report.ts';

interface Suggestion {
  readonly lock: PreflightLock;
  readonly comments: readonly string[];
  readonly settings: ClusterLockPolicySpec;
}

/** LIMIT: the most lock names that the policy API allows in one policy. */
const namesMax = 64;

const strictProfile: Omit<Suggestion, 'lock'> = {
  comments: ['These locks always changed hands as client-go does it, so the profile Strict fits.'],
  settings: { profile: 'Strict' },
};

/** The YAML of policies that would let rejected writers pass, and a sentence for each writer that gets none. */
export function suggestExceptions(
  locks: readonly PreflightLock[],
  history: PastWriteChecker,
): { readonly suggestedPolicies: string; readonly withoutPolicy: readonly string[] } {
  const { store } = history.options;
  const denied = locks.filter((lock) => lock.guarded && (lock.denied > 0 || lock.needsPolicy));
  const proposals = denied.map((lock) => unlessOverridden(proposalFor(lock, denied, history), history));
  const suggestions = proposals.flatMap(({ settings, ...rest }) =>
    settings === null ? [] : keepingExemptions({ ...rest, settings }, store),
  );
  return {
    suggestedPolicies: policiesFor(suggestions, store, 'preflight'),
    withoutPolicy: proposals
      .flatMap(({ lock, leftOut }) => leftOutWritersOf(describeLock(lock), leftOut))
      .map(describeLeftOut),
  };
}

/** The YAML of policies that turn on the profile `Strict` for the locks that would pass it. Empty if there are none. */
export function suggestStrictPolicies(locks: readonly PreflightLock[], store: PolicyStore): string {
  // A Lease beside a ConfigMap or Endpoints lock of the same name (client-go's MultiLock) copies its `leaseTransitions` from that lock.
  // `Strict` would reject every takeover once the two counts differ.
  const nameOf = ({ namespace, name }: PreflightLock): string => `${namespace}/${name}`;
  const older = new Set(locks.filter(({ kind }) => hasRecordInAnnotation(kind)).map(nameOf));
  const suitable = locks.filter((lock) => suitsStrict(lock) && !older.has(nameOf(lock)));
  return policiesFor(
    suitable.map((lock) => ({ lock, ...strictProfile })),
    store,
    'preflight-strict',
  );
}

function proposalFor(lock: PreflightLock, denied: readonly PreflightLock[], history: PastWriteChecker) {
  const { holders, rejected } = history.locks.open(lock).writers;
  const gone = denied.filter(({ exists }) => !exists);
  const expected = lock.needsPolicy ? [camelTakeoverBy(holders.findLast(isServiceAccount) ?? '')] : [];
  const { comments, ...proposal } = propose([...rejected, ...expected], {
    holders,
    isEarlyByDesign: lock.needsPolicy,
    hasEveryWrite: true,
    pattern: generatedPatternOf(lock, gone),
  });
  return { ...proposal, lock, comments: lock.needsPolicy ? [`${camelExplanation}.`, ...comments] : comments };
}

/**
 * Drops a proposed tolerance that would have no effect, and names the policy to change instead. Of equally specific policies the shorter
 * tolerance applies, and a floor may limit it. A new policy would then change nothing, and the next run would suggest it again.
 */
function unlessOverridden(
  proposal: ReturnType<typeof proposalFor>,
  history: PastWriteChecker,
): typeof proposal {
  const { lock, settings, comments } = proposal;
  const { tolerance, ...others } = settings ?? {};
  if (tolerance === undefined) return proposal;
  const { store } = history.options;
  const ref = refOf('suggested-by-preflight', lock, store);
  const spec = specOf(ref, [lock.name], { lock, comments, settings: { tolerance } });
  const parsed = parsePolicy({ ref, generation: 1, spec });
  const effective = parsed.ok ? store.resolverWith(parsed.policy)(lock) : null;
  if (effective === null || effective.settings.toleranceMs >= (parseDurationMs(tolerance) ?? 0))
    return proposal;
  const why = `${effective.sources.get('tolerance')} would override it; if it is honest, allow a \`tolerance\` of ${tolerance} there`;
  const early = history.locks
    .open(lock)
    .writers.rejected.filter(
      ({ reasons, requester }) =>
        reasons.includes('PrematureTakeover') && !others.exempt?.users?.includes(requester),
    );
  return {
    lock,
    settings: Object.keys(others).length === 0 ? null : others,
    comments: comments.filter((each) => each !== priceOfTolerance),
    leftOut: new Map([...early.map((write) => [write, { why }] as const), ...proposal.leftOut]),
  };
}

/**
 * Adds the lock's present exemptions to a suggestion that has some. Only one policy's `exempt` applies to a lock, and that may be the new
 * policy or an existing one.
 */
function keepingExemptions(suggestion: Suggestion, store: PolicyStore): Suggestion {
  const { lock, comments, settings } = suggestion;
  const kept = exemptionsToKeep(store.resolve(lock)?.settings).exempt;
  if (settings.exempt === undefined || kept === undefined) return suggestion;
  const users = [...new Set([kept, settings.exempt].flatMap((each) => each.users ?? []))];
  return {
    lock,
    comments: [
      ...comments,
      'It repeats the exemptions of an existing policy, because they do not add up.',
      'If that policy also lists these locks by name, copy `exempt` into it instead of applying this one.',
    ],
    settings: { ...settings, exempt: { ...kept, users } },
  };
}

/** Whether the client writes like client-go, and the holder has changed without a warning. */
function suitsStrict(lock: PreflightLock): boolean {
  const { kind, client, offences } = lock;
  const isClientGo = client?.name === 'client-go' || client?.name === 'controller-runtime';
  const isClean = lock.denied === 0 && lock.deniedByStrict === 0;
  const isQuiet = offences.every(({ enforcement }) => enforcementSeverity[enforcement] === 0);
  const isDefault = lock.guarded && lock.policies.length === 0;
  return kind === 'Lease' && isClientGo && isClean && isQuiet && isDefault && lock.holderChanges > 0;
}

/** Formats the suggestions as YAML. Locks of one namespace and kind that need the same settings share a policy. */
function policiesFor(suggestions: readonly Suggestion[], store: PolicyStore, prefix: string): string {
  const groups = Map.groupBy(suggestions, ({ lock, comments, settings }) =>
    JSON.stringify([lock.namespace, lock.kind, needsLockPolicy(lock, store), comments, settings]),
  );
  const documents = new Map<string, string>();
  for (const group of groups.values()) {
    for (const [index, first] of group.entries()) {
      if (index % namesMax !== 0) continue;
      const lockNames = group.slice(index, index + namesMax).map(({ lock }) => lock.name);
      // Replacing an existing policy would change the locks that it names.
      const isTaken = (name: string): boolean =>
        documents.has(name) || store.get(refOf(name, first.lock, store)) !== undefined;
      let name = `${prefix}-${first.lock.namespace}`;
      for (let suffix = 2; isTaken(name); suffix += 1) name = `${prefix}-${first.lock.namespace}-${suffix}`;
      documents.set(name, documentOf(refOf(name, first.lock, store), lockNames.sort(), first));
    }
  }
  return [...documents.values()].join('---\n');
}

/** Whether the suggestion must be a LockPolicy, because one that already covers the lock would override a ClusterLockPolicy. */
function needsLockPolicy(lock: PreflightLock, store: PolicyStore): boolean {
  return store.effectiveFor(lock)?.policies.some(({ kind }) => kind === 'LockPolicy') === true;
}

function refOf(name: string, lock: PreflightLock, store: PolicyStore): PolicyRef {
  return needsLockPolicy(lock, store)
    ? { kind: 'LockPolicy', namespace: lock.namespace, name }
    : { kind: 'ClusterLockPolicy', namespace: '', name };
}

function specOf(ref: PolicyRef, names: string[], { lock, settings }: Suggestion): ClusterLockPolicySpec {
  const namespaces = ref.kind === 'LockPolicy' ? {} : { namespaces: [lock.namespace] };
  return { match: { kinds: [lock.kind], ...namespaces, names }, ...settings };
}

function documentOf(ref: PolicyRef, names: string[], first: Suggestion): string {
  return formatPolicyAsYaml({ ref, spec: specOf(ref, names, first), comments: first.comments });
}
