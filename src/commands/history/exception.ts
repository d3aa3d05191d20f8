/** The smallest policy that lets the rejected writers of one lock pass. `preflight`, `review`, `locks` and `explain` print it. Pure. */
import { createHash } from 'node:crypto';
import { isExempt } from '../../core/identity.ts';
import type { LockRef, Requester } from '../../core/lock.ts';
import { violationReasonDescriptions, type ViolationReason } from '../../core/reasons.ts';
import type { Settings } from '../../core/settings.ts';
import { apiVersion, type ClusterLockPolicySpec } from '../../policy/api.ts';
import type { EffectivePolicy } from '../../policy/effective.ts';
import type { PolicyRef } from '../../policy/policy-ref.ts';
import { printYaml } from '../../text/print/data.ts';
import { joinAsEnglishList } from '../../text/print/words.ts';
import { hasApacheCamelLabel } from './client-form.ts';

export interface RejectedWriter {
  readonly user: string;
  readonly reasons: readonly ViolationReason[];
}

export type PolicyExceptionSettings = Pick<ClusterLockPolicySpec, 'exempt' | 'rules'>;

export interface ExceptionPolicy {
  readonly ref: PolicyRef;
  readonly spec: ClusterLockPolicySpec;
  /** Sentences for the person who applies it. */
  readonly comments: readonly string[];
}

/** The rules about the writer's own record. A write that breaks only these takes nothing from a holder. */
const harmless: readonly ViolationReason[] = [
  'StaleRenewTime',
  'RenewTimeSkewed',
  'RenewTimeBackward',
  'TransitionsOdd',
  'AcquireTimeChanged',
  'LeaseDurationOutOfBounds',
];

export function isKnownViolationReason(text: string): text is ViolationReason {
  return Object.hasOwn(violationReasonDescriptions, text);
}

function isServiceAccount(user: string): boolean {
  return user.startsWith('system:serviceaccount:');
}

/**
 * An exemption lets one user pass, and nobody else. But all candidates usually share one ServiceAccount, so exempting it ends the lock's
 * protection among them. If relaxing a harmless rule is enough, that is the smaller step.
 *
 * @param kept the settings that the result must repeat, because it replaces them
 */
export function settingsToAllowRejectedWriters(
  writers: readonly RejectedWriter[],
  kept: PolicyExceptionSettings = {},
): PolicyExceptionSettings {
  const isHarmless = (writer: RejectedWriter): boolean =>
    isServiceAccount(writer.user) && writer.reasons.every((reason) => harmless.includes(reason));
  const users = writers.filter((writer) => !isHarmless(writer)).map(({ user }) => user);
  const relaxed = distinct(writers.filter(isHarmless).flatMap((writer) => writer.reasons));
  const rules = [
    ...(kept.rules ?? []).filter(({ reason }) => !relaxed.includes(reason)),
    ...relaxed.map((reason) => ({ reason, enforcement: 'Warn' as const })),
  ];
  const exempt = { ...kept.exempt, users: distinct([...(kept.exempt?.users ?? []), ...users]) };
  return {
    ...(rules.length > 0 && { rules }),
    ...((users.length > 0 || kept.exempt !== undefined) && { exempt }),
  };
}

/** Says what the settings give up. */
export function describeExceptionRisks({ exempt, rules = [] }: PolicyExceptionSettings): readonly string[] {
  const users = exempt?.users ?? [];
  const sentences = [];
  const effect = rules.every(({ enforcement }) => enforcement === 'Audit')
    ? 'are only recorded'
    : 'only get a warning';
  if (rules.length > 0)
    sentences.push(`Writes that break ${joinAsEnglishList(rules.map(({ reason }) => reason))} ${effect}.`);
  if (users.length > 0) sentences.push('The exempt users only get a warning. Others are still rejected.');
  if (users.some(isServiceAccount))
    sentences.push('Every pod of an exempt ServiceAccount can take the lock early.');
  return sentences;
}

/** LIMIT: a name has 253 characters, and ten are left for a hash. */
const nameMax = 243;

/** The name of a lock's exception policy. There is one of each kind, so that applying a later one replaces it. Two would conflict. */
export function exceptionPolicyRefForLock(
  kind: PolicyRef['kind'],
  lock: LockRef,
  purpose = 'allow',
): PolicyRef {
  const isLocal = kind === 'LockPolicy';
  // Namespaces have no dots, so no two locks share a name.
  const name = `${purpose}-${lock.kind.toLowerCase()}-${isLocal ? '' : `${lock.namespace}.`}${lock.name}`;
  const hash = createHash('sha256').update(name).digest('hex').slice(0, 9);
  return {
    kind,
    namespace: isLocal ? lock.namespace : '',
    name: name.length <= nameMax ? name : `${name.slice(0, nameMax)}${hash}`,
  };
}

export function exceptionPolicyForLock(
  kind: PolicyRef['kind'],
  lock: LockRef,
  settings: PolicyExceptionSettings,
): ExceptionPolicy {
  const namespaces = kind === 'LockPolicy' ? {} : { namespaces: [lock.namespace] };
  return {
    ref: exceptionPolicyRefForLock(kind, lock),
    spec: { match: { kinds: [lock.kind], ...namespaces, names: [lock.name] }, ...settings },
    comments: describeExceptionRisks(settings),
  };
}

/**
 * Camel's new holder waits for a whole lease before it acts, so its early takeover is safe. No rule can allow it by default, because only a
 * label tells it from a theft.
 * SOURCE: https://github.com/apache/camel/tree/camel-4.18.0/components/camel-kubernetes (KubernetesLeadershipController.java)
 */
export const apacheCamelTakeoverExplanation =
  'Apache Camel takes the lock as soon as its holder’s pod is not ready';

/** The settings that only audit early takeovers, for a lock whose candidates are not known by name. */
export const auditOnlyTakeoverSettings: PolicyExceptionSettings = {
  rules: [{ reason: 'PrematureTakeover', enforcement: 'Audit' }],
};

export const unknownServiceAccountPolicyHint =
  'This applies to every writer, because the holder’s ServiceAccount is not known. While a holder’s pod runs, `lockwarden locks` prints a narrower policy.';

/** @param holder null if it is not known. Any exempt ServiceAccount of the namespace then counts as the holder's */
export function wouldRejectApacheCamelTakeover(
  lock: LockRef,
  object: unknown,
  { enforcement, exempt }: Settings,
  holder: Requester | null,
): boolean {
  if (lock.kind !== 'Lease' || !hasApacheCamelLabel(object) || enforcement.PrematureTakeover !== 'Deny')
    return false;
  if (holder !== null) return !isExempt(holder, exempt);
  const accounts = `system:serviceaccount:${lock.namespace}:`;
  const groups = [
    'system:serviceaccounts',
    `system:serviceaccounts:${lock.namespace}`,
    'system:authenticated',
  ];
  const anyAccount = { username: '', groups, pod: null };
  return !isExempt(anyAccount, exempt) && !exempt.usernames.some((each) => each.startsWith(accounts));
}

/** The policy that a lock needs before its program is rejected for the first time, as YAML. Null if it needs none. */
export function policyYamlForApacheCamelLock(
  lock: LockRef,
  object: unknown,
  effective: EffectivePolicy | null,
  holder: Requester | null,
): string | null {
  if (effective === null || !wouldRejectApacheCamelTakeover(lock, object, effective.settings, holder))
    return null;
  const { usernames, groups } = effective.settings.exempt;
  const kept = { exempt: { users: [...usernames], ...(groups.length > 0 && { groups: [...groups] }) } };
  const settings =
    holder === null
      ? auditOnlyTakeoverSettings
      : settingsToAllowRejectedWriters([{ user: holder.username, reasons: ['PrematureTakeover'] }], kept);
  // A LockPolicy that covers the lock would override a ClusterLockPolicy.
  const isLocal = effective.policies.some(({ kind }) => kind === 'LockPolicy');
  const exception = exceptionPolicyForLock(isLocal ? 'LockPolicy' : 'ClusterLockPolicy', lock, settings);
  const why = holder === null ? [unknownServiceAccountPolicyHint] : [];
  return formatPolicyAsYaml({ ...exception, comments: [...exception.comments, ...why] });
}

/** One YAML document, ready for `kubectl apply`. */
export function formatPolicyAsYaml({
  ref: { kind, namespace, name },
  spec,
  comments,
}: ExceptionPolicy): string {
  const metadata = kind === 'LockPolicy' ? { name, namespace } : { name };
  return `${comments.map((each) => `# ${each}\n`).join('')}${printYaml({ apiVersion, kind, metadata, spec })}`;
}

function distinct<Item extends string>(items: readonly Item[]): Item[] {
  return [...new Set(items)].sort();
}
