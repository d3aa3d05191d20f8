/**
 * Finds the admission webhooks of other programs that could block renewals, and so cost a leader its lock. Pure.
 * SOURCE: how the API server matches requests to webhooks:
 * https://kubernetes.io/docs/reference/access-authn-authz/extensible-admission-controllers/#webhook-configuration
 */
import type { KubeObject, LabelSelector, Webhook } from '../../../kube-client/objects.ts';
import { labelsOf } from '../../../kube-client/resource.ts';
import { lockKindApiInfo, type LockRef } from '../../../core/lock.ts';
import { formatSeconds } from '../../../core/message.ts';
import { printableName } from '../../../webhook/judge/lock-view.ts';
import { jsonToCelVariables, evaluateCelCondition } from '../../../inspect/admission/expressions.ts';
import {
  namespaceNameLabel,
  selectorAsRequirements,
  selectorMatches,
  type Labels,
} from '../../../policy/selector.ts';
import { joinWords } from '../../../text/print/words.ts';

export interface ThirdPartyWebhook {
  /** The webhook's configuration as kubectl names it, such as `validatingwebhookconfiguration/NAME`. */
  readonly configuration: string;
  readonly entry: Webhook;
}

export interface RenewedLock {
  readonly lock: LockRef;
  readonly object: KubeObject;
  readonly leaseMs: number;
  /** Null if the user may not read them. */
  readonly namespaceLabels: Labels | null;
}

/**
 * LIMIT: another webhook is a risk if its timeout is at least this share of the lease. client-go gives up on a request after half of its
 * renew deadline, which by default is a third of the lease. In a test with a lease of 15 s and a webhook that hung, a timeout of 3 s kept
 * all leaders, and one of 5 s kept none.
 */
const riskyTimeoutShare = 1 / 3;
/** LIMIT: enough to identify a policy engine that registers several webhooks. */
const namedMax = 3;

/** Describes the webhooks that would cost a lock its leader if they hung. Null if none would. */
export function describeWebhookRisk(
  webhooks: readonly ThirdPartyWebhook[],
  renewed: RenewedLock,
): string | null {
  const called = webhooks.flatMap((webhook) => calledFor(webhook, renewed) ?? []);
  const riskyMs = riskyTimeoutShare * renewed.leaseMs;
  const risky = called.filter(({ failsClosed, timeoutMs }) => failsClosed || timeoutMs >= riskyMs);
  if (risky.length > 0)
    return `its leader loses it if another webhook hangs: renewals go through ${namesOf(risky)}`;
  // Mutating webhooks run in turn, then all validating ones at once.
  const { mutating = [], validating = [] } = Object.groupBy(called, ({ isMutating }) =>
    isMutating ? 'mutating' : 'validating',
  );
  const series = [...mutating, ...validating.sort((a, b) => b.timeoutMs - a.timeoutMs).slice(0, 1)];
  const totalMs = series.reduce((sum, { timeoutMs }) => sum + timeoutMs, 0);
  if (series.length === 0 || totalMs < riskyMs) return null;
  return `its leader loses it if other webhooks hang together, because their timeouts add up to ${formatSeconds(totalMs)}: renewals go through ${namesOf(series)}`;
}

interface CalledWebhook {
  readonly isMutating: boolean;
  readonly failsClosed: boolean;
  readonly timeoutMs: number;
  readonly description: string;
}

function namesOf(webhooks: readonly CalledWebhook[]): string {
  const more = webhooks.length > namedMax ? [`${webhooks.length - namedMax} more`] : [];
  return joinWords([...webhooks.slice(0, namedMax).map(({ description }) => description), ...more]);
}

/** Describes a webhook that the lock's renewals may go through. Null if they do not match it. */
function calledFor({ configuration, entry }: ThirdPartyWebhook, renewed: RenewedLock): CalledWebhook | null {
  const timeoutMs = 1_000 * (entry.timeoutSeconds ?? 10);
  const failsClosed = entry.failurePolicy !== 'Ignore';
  if (!entry.rules?.some((rule) => coversRenewals(rule, renewed.lock))) return null;
  if (!selectorMatches(entry.objectSelector ?? {}, labelsOf(renewed.object))) return null;
  const inNamespace = selectsNamespace(entry.namespaceSelector ?? {}, renewed);
  const conditions = inNamespace === false ? [false] : meetsConditions(entry, renewed);
  if (conditions.includes(false)) return null;
  const facts = [
    configuration,
    failsClosed
      ? 'fails closed'
      : `waits ${formatSeconds(timeoutMs)}, with a lease of ${formatSeconds(renewed.leaseMs)}`,
    ...(inNamespace === null ? ['its namespaceSelector was not checked'] : []),
    ...(conditions.includes(null) ? ['its matchConditions were not checked'] : []),
  ];
  const description = `${printableName(entry.name ?? '')} (${facts.join('; ')})`;
  return { isMutating: configuration.startsWith('mutating'), failsClosed, timeoutMs, description };
}

/**
 * Whether a webhook's rule matches renewals of the lock. Both PUT and PATCH are the operation UPDATE. `leases/*` includes the resource
 * itself.
 */
function coversRenewals(rule: NonNullable<Webhook['rules']>[number], { kind }: LockRef): boolean {
  const { group, version, resource } = lockKindApiInfo[kind];
  const has = (list: readonly string[] | undefined, ...values: readonly string[]): boolean =>
    ['*', ...values].some((value) => list?.includes(value));
  return (
    has(rule.operations, 'UPDATE') &&
    has(rule.apiGroups, group) &&
    has(rule.apiVersions, version) &&
    has(rule.resources, resource, `${resource}/*`, '*/*') &&
    rule.scope !== 'Cluster'
  );
}

/** Whether a selector matches the lock's namespace. Null if that depends on labels that are not known. */
function selectsNamespace(selector: LabelSelector, { lock, namespaceLabels }: RenewedLock): boolean | null {
  if (namespaceLabels !== null) return selectorMatches(selector, namespaceLabels);
  const all = selectorAsRequirements(selector);
  const byName = all.filter(({ key }) => key === namespaceNameLabel);
  if (!selectorMatches({ matchExpressions: byName }, { [namespaceNameLabel]: lock.namespace })) return false;
  return byName.length === all.length ? true : null;
}

/**
 * Evaluates each match condition of a webhook for a renewal. A result is null if the condition needs what the command lacks, such as the
 * user or the authorizer.
 */
function meetsConditions(entry: Webhook, { lock, object }: RenewedLock): readonly (boolean | null)[] {
  const { kind, namespace, name } = lock;
  const { group, version, resource: plural } = lockKindApiInfo[kind];
  const resource = { group, version, resource: plural };
  const type = { group, version, kind };
  const types = { resource, requestResource: resource, kind: type, requestKind: type };
  const request = { ...types, operation: 'UPDATE', namespace, name, dryRun: false };
  return (entry.matchConditions ?? []).map(({ expression = '' }) => {
    // The command does not know how a renewal would differ from the stored object.
    if (expression.includes('oldObject')) return null;
    try {
      return evaluateCelCondition(expression, jsonToCelVariables({ request, object }));
    } catch {
      return null;
    }
  });
}
