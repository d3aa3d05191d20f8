/** Lints a policy for settings that are valid, but do harm or have no effect. */
import { builtInDefaults } from '../../core/settings.ts';
import type { FieldPath } from '../../text/input/yaml.ts';
import { isExcludedOrOwn } from '../../policy/built-in.ts';
import { matchesEveryName } from '../../policy/pattern.ts';
import type { Policy } from '../../policy/policy.ts';
import type { LintRemark } from './finding.ts';

/**
 * A Lease's `leaseDurationSeconds` is a whole number of seconds, and at least one.
 * SOURCE: https://github.com/kubernetes/kubernetes/blob/master/pkg/apis/coordination/validation/validation.go (ValidateLeaseSpec)
 */
const leaseStepMs = 1_000;

/**
 * LIMIT: client-go requires LeaseDuration > RenewDeadline > 1.2 * RetryPeriod, which a one-second lease cannot meet in whole seconds. The
 * default tolerance also leaves such a lease unprotected.
 * SOURCE: https://github.com/kubernetes/client-go/blob/master/tools/leaderelection/leaderelection.go (NewLeaderElector)
 */
const shortestUsefulMs = 2_000;

export function* lintDurations({ layer }: Policy): Generator<LintRemark> {
  const { min = null, max = null } = layer.leaseDuration ?? {};
  if (max !== null) yield* boundRemarks(min, max);
  const toleranceMs = layer.tolerance ?? 0;
  if (toleranceMs === 0) return;
  const path = ['spec', 'tolerance'];
  if (max !== null && toleranceMs >= max) {
    yield {
      rule: 'NeverProtected',
      path,
      message: `no lease that the bounds allow is longer than the tolerance of ${seconds(toleranceMs)}, so none is protected`,
      suggestion: `set a tolerance well below ${seconds(max)}`,
    };
  } else if (min !== null && toleranceMs >= min) {
    yield {
      rule: 'LongTolerance',
      path,
      message: `leases of up to ${seconds(toleranceMs)} are not protected, and the bounds allow them from ${seconds(min)}`,
      suggestion: `set a tolerance well below ${seconds(min)}, or a longer \`leaseDuration.min\``,
    };
  }
}

function* boundRemarks(min: number | null, max: number): Generator<LintRemark> {
  const longest = Math.floor(max / leaseStepMs) * leaseStepMs;
  const path = ['spec', 'leaseDuration', 'max'];
  if (longest < Math.max(min ?? 0, leaseStepMs)) {
    const bounds =
      min === null ? `of at most ${seconds(max)}` : `between ${seconds(min)} and ${seconds(max)}`;
    yield {
      rule: 'NoLeasePossible',
      path,
      message: `leases last whole seconds, and there is none ${bounds}: nobody could take the lock`,
      suggestion: 'give bounds of whole seconds, such as `15s`',
    };
  } else if (longest < shortestUsefulMs) {
    yield {
      rule: 'ShortLease',
      path,
      message: `only leases of ${seconds(longest)} are allowed, in which client-go can hardly renew, and which the default tolerance of ${seconds(builtInDefaults.toleranceMs)} leaves unprotected`,
      suggestion: `allow at least ${seconds(shortestUsefulMs)}; client-go’s default is 15 s`,
    };
  }
}

function seconds(ms: number): string {
  return `${ms / 1_000} s`;
}

/** Reports a `failurePolicy: Fail` that reaches further than it seems to, or names a namespace in which it never holds. */
export function* lintFailurePolicy({ spec, ref }: Policy, ownNamespace: string): Generator<LintRemark> {
  if (spec.failurePolicy !== 'Fail') return;
  const path = ['spec', 'failurePolicy'];
  const { names, excludeNames, namespaces, namespaceSelector } = spec.match ?? {};
  if (names?.some(matchesEveryName) === false || excludeNames !== undefined) {
    yield {
      rule: 'FailBeyondNames',
      path,
      message:
        'it holds for all locks of a namespace, not only for those that the policy names: a webhook configuration cannot tell locks apart',
      suggestion: "say it in a policy with `names: ['*']`, where everybody can see it",
    };
  }
  const { namespace, kind } = ref;
  if (kind === 'LockPolicy') {
    if (isExcludedOrOwn(namespace, ownNamespace)) yield neverFails(namespace, path);
    return;
  }
  for (const [index, name] of (namespaces ?? []).entries()) {
    if (isExcludedOrOwn(name, ownNamespace)) yield neverFails(name, ['spec', 'match', 'namespaces', index]);
  }
  if (namespaceSelector === undefined && (namespaces?.some(matchesEveryName) ?? true)) {
    yield {
      rule: 'FailEverywhere',
      path,
      message: 'while lockwarden does not answer, no lock of the cluster could change hands',
      suggestion: 'name the namespaces for which no leader is better than two',
    };
  }
}

export function* lintDeadHolderAction({ spec }: Policy): Generator<LintRemark> {
  const { action = 'Wait' } = spec.deadHolder ?? {};
  if (action === 'Wait' || spec.match?.kinds?.includes('Lease') !== false) return;
  yield {
    rule: 'NeverReleased',
    path: ['spec', 'deadHolder'],
    message:
      'only Leases are released early, and the policy covers none: if a holder died now, its lease would expire',
    suggestion: 'add `Lease` to `match.kinds`, or leave `deadHolder` out',
  };
}

export function* lintOverbroadExemptions({ spec, ref, layer }: Policy): Generator<LintRemark> {
  const namespaces = ref.kind === 'LockPolicy' ? [ref.namespace] : (spec.match?.namespaces ?? []);
  const everybody = new Map([
    ['system:authenticated', 'every client'],
    ['system:serviceaccounts', 'every pod'],
    ...namespaces.map((name) => [`system:serviceaccounts:${name}`, `every pod of \`${name}\``] as const),
  ]);
  const suggestion =
    'exempt only the people who need emergency access; to reject nobody, set `enforcement: Warn`';
  const { groups = [], users = [] } = spec.exempt ?? {};
  for (const [index, group] of groups.entries()) {
    const message = `${everybody.get(group) ?? ''} is in the group \`${group}\`, so no candidate is ever rejected`;
    if (everybody.has(group))
      yield { rule: 'ExemptsEverybody', path: ['spec', 'exempt', 'groups', index], message, suggestion };
  }
  const usernames = layer.candidates?.usernames;
  if (usernames?.every((username) => users.includes(username)) === true) {
    const message = 'all of `candidates.serviceAccounts` are exempt, so no candidate is ever rejected';
    yield { rule: 'ExemptsEverybody', path: ['spec', 'exempt', 'users'], message, suggestion };
  }
}

function neverFails(namespace: string, path: FieldPath): LintRemark {
  return {
    rule: 'FailWhereNeeded',
    path,
    message: `\`${namespace}\` never waits for lockwarden, so \`Fail\` does not hold there`,
    suggestion: `leave \`${namespace}\` to a policy with \`failurePolicy: Ignore\``,
  };
}
