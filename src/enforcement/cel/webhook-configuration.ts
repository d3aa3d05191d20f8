/** Builds the desired ValidatingWebhookConfiguration. */
import { collectionPath, objectPath } from '../../api-server/paths.ts';
import type { LabelSelector, ResourceRule, Webhook, WebhookConfiguration } from '../../api-server/objects.ts';
import { webhookConfigurations } from '../../api-server/resources.ts';
import { resourcesByGroup } from '../../core/kind-names.ts';
import { lockKindApiInfo, annotationLockKinds, specLockKinds } from '../../core/lock.ts';
import type { Enforcement } from '../../core/reasons.ts';
import { apiGroup, clusterLockPolicyKindDefinition, lockPolicyKindDefinition } from '../../policy/api.ts';
import { enforcementLabel, defaultEnforcementFromLabels } from '../../policy/built-in.ts';
import type { NamespacesWithWebhookSettings, NamespacesByWebhookSettings } from '../../policy/classes.ts';
import { apiVersion, managedByLockwardenLabels, selectNamespaces } from './admission-objects.ts';
import {
  canaryLeaseMatchConditions,
  lockMatchConditions,
  skipCanaryWhileSuspendedCondition,
  type LockMatchConditionName,
  type NonLockObjectRef,
} from './match-conditions.ts';
import { hasSuspensionCheck } from './suspension.ts';

export const configurationName = 'lockwarden';
export const webhookConfigurationPlace = { ...webhookConfigurations, name: configurationName };
export const webhookConfigurationsApiPath = collectionPath(webhookConfigurationPlace);
export const ownWebhookConfigurationApiPath = objectPath(webhookConfigurationPlace);
export const canaryLeaseWebhookName = 'canary.lockwarden.dev';
/** The webhook entry that shows why calls fail, if the canary's own entry fails open. */
export const callFailureCauseWebhookName = 'canary-cause.lockwarden.dev';

const flagLabel = 'lockwarden.dev/enforcement-flag';

/** The `--enforcement` of the leader that wrote a configuration. Earlier releases have neither the flag nor its label. */
export function enforcementFlagOf(configuration: WebhookConfiguration | null): Enforcement {
  const flag = configuration?.metadata?.labels?.[flagLabel] ?? '';
  return defaultEnforcementFromLabels({ [enforcementLabel]: flag || 'Deny' });
}

/** Where the API server finds lockwarden. */
export type WebhookAddress =
  | { readonly kind: 'url'; readonly url: string }
  | {
      readonly kind: 'service';
      readonly namespace: string;
      readonly name: string;
      readonly port: number;
      readonly path: string;
    };

export interface WebhookCallSettingsByNamespace extends NamespacesByWebhookSettings {
  /** Whether renewals are sent in the namespaces that neither list names. The failure policy there is always `Ignore`. */
  readonly renewals: 'skip' | 'inspect';
}

export interface ConfigurationOptions {
  readonly address: WebhookAddress;
  /** The CAs for lockwarden's serving certificate, as PEM text. */
  readonly caBundle: string;
  readonly leases: WebhookCallSettingsByNamespace;
  /** How the webhook is called for ConfigMaps and Endpoints. */
  readonly records: WebhookCallSettingsByNamespace;
  /** lockwarden's own namespace. The canary is the only lock that is sent from there. */
  readonly ownNamespace: string;
  readonly notLocks: readonly NonLockObjectRef[];
  /** Whether LockFences are reviewed like policies. */
  readonly reviewsFences?: boolean;
  /** Whether the canary's entry fails open, so that no entry for Leases fails closed unless a policy asks for it. */
  readonly canaryFailsOpen?: boolean;
  /** Version of lockwarden, as a label, or none. */
  readonly version?: string;
  /** The value of `--enforcement`, as a label, so that commands can read it. */
  readonly enforcement?: Enforcement;
}

/**
 * LIMIT: client-go gives a renewal five seconds. Two seconds for a webhook that does not answer leave three for a second
 * attempt; ten, the default, have cost whole control planes their leaders.
 * SOURCE: https://github.com/kubernetes/kubernetes/issues/90217
 */
const timeoutSeconds = 2;

const kindsOf = { leases: specLockKinds, records: annotationLockKinds };

/**
 * The webhook configuration for these options. Every default of the API server is written out, so equal options give equal configurations.
 */
export function desiredConfiguration(
  options: ConfigurationOptions,
): WebhookConfiguration & { readonly webhooks: readonly Webhook[] } {
  const { version, enforcement } = options;
  const labels = {
    ...managedByLockwardenLabels,
    ...(version !== undefined && { 'app.kubernetes.io/version': version }),
    ...(enforcement !== undefined && { [flagLabel]: enforcement }),
  };
  const forLocks = [...lockEntries('leases', options), ...lockEntries('records', options)];
  return {
    apiVersion,
    kind: 'ValidatingWebhookConfiguration',
    metadata: { name: configurationName, labels },
    webhooks: [...forLocks, policiesEntry(options), ...canaryEntries(options)],
  };
}

function lockEntries(group: keyof typeof kindsOf, options: ConfigurationOptions): readonly Webhook[] {
  const entry = (
    prefix: string,
    condition: LockMatchConditionName,
    namespaceSelector: LabelSelector,
  ): Webhook => ({
    name: `${prefix}${group}.lockwarden.dev`,
    ...commonFields(options),
    rules: resourcesByGroup(kindsOf[group]).map((each) => ruleFor(each.group, each.resources)),
    matchConditions: lockMatchConditions(group, condition, options.notLocks, options.ownNamespace),
    namespaceSelector,
    failurePolicy: condition === 'fails-closed' ? 'Fail' : 'Ignore',
  });
  const { renewals, unguarded, special } = options[group];
  const listed = new Set([...unguarded, ...special.flatMap(({ namespaces }) => namespaces)]);
  const others = selectNamespaces('NotIn', [...listed].sort());
  const entries = [entry('', renewals === 'inspect' ? 'a-lock' : 'not-a-plain-renewal', others)];
  for (const callClass of special)
    for (const [prefix, condition] of Object.entries(conditionsOf(callClass)))
      entries.push(entry(prefix, condition, selectNamespaces('In', callClass.namespaces.toSorted())));
  return entries;
}

/**
 * The match conditions of the webhook entries for one class of namespaces, by name prefix.
 *
 * INVARIANT: a fail-closed entry never receives renewals, or updates of objects whose renewals cannot be recognised: an outage of
 * lockwarden must not cost a healthy leader its lock. Nor does it receive writes by system controllers: deleting a namespace must not wait.
 */
function conditionsOf({
  renewals,
  failurePolicy,
}: NamespacesWithWebhookSettings): Readonly<Record<string, LockMatchConditionName>> {
  if (failurePolicy === 'Ignore') return { 'inspect.': 'a-lock' };
  return renewals === 'inspect'
    ? { 'fail-inspect.': 'fails-closed', 'fail-renewals.': 'fails-open-or-a-plain-renewal' }
    : { 'fail.': 'fails-closed', 'fail-untracked.': 'fails-open' };
}

/** The entry that validates policies when they are written. It fails open, so an outage of lockwarden blocks no such write. */
function policiesEntry(options: ConfigurationOptions): Webhook {
  const plurals = [
    lockPolicyKindDefinition.plural,
    clusterLockPolicyKindDefinition.plural,
    ...(options.reviewsFences === true ? ['lockfences'] : []),
  ];
  return {
    name: 'policies.lockwarden.dev',
    ...commonFields(options),
    rules: [{ ...ruleFor(apiGroup, plurals), operations: ['CREATE', 'UPDATE'], scope: '*' }],
    namespaceSelector: {},
    failurePolicy: 'Ignore',
  };
}

/**
 * The canary's entry has the same address and CA bundle as the others, so its result holds for them too. It fails closed, because the API
 * server then reports why a call failed. It matches only dry runs on that one Lease.
 *
 * Gardener does not hibernate a cluster with a webhook for Leases that fails closed, whatever its selectors. There, the entry that fails
 * closed is a second one, for dry runs on a ConfigMap.
 * SOURCE: https://github.com/gardener/gardener/blob/master/pkg/gardenlet/operation/botanist/matchers/matcher.go
 */
function canaryEntries(options: ConfigurationOptions): readonly Webhook[] {
  const entry: Webhook = {
    name: canaryLeaseWebhookName,
    ...commonFields(options),
    rules: [
      { ...ruleFor(lockKindApiInfo.Lease.group, [lockKindApiInfo.Lease.resource]), operations: ['UPDATE'] },
    ],
    matchConditions: canaryLeaseMatchConditions,
    namespaceSelector: selectNamespaces('In', [options.ownNamespace]),
    failurePolicy: 'Fail',
  };
  const matchConditions = [
    ...canaryLeaseMatchConditions,
    skipCanaryWhileSuspendedCondition(options.ownNamespace),
  ];
  if (options.canaryFailsOpen !== true) return [{ ...entry, matchConditions }];
  const configMaps = { ...ruleFor('', ['configmaps']), operations: ['CREATE'] };
  return [
    { ...entry, matchConditions, failurePolicy: 'Ignore' },
    { ...entry, name: callFailureCauseWebhookName, rules: [configMaps] },
  ];
}

/** Whether a stored configuration has `probeCondition`. That of an earlier release does not. */
export function skipsCanaryWhileSuspended(configuration: WebhookConfiguration | null): boolean {
  const entry = configuration?.webhooks?.find(({ name }) => name === canaryLeaseWebhookName);
  return hasSuspensionCheck(entry?.matchConditions ?? []);
}

function commonFields({ address, caBundle }: ConfigurationOptions): Webhook {
  return {
    clientConfig: { ...addressOf(address), caBundle: Buffer.from(caBundle).toString('base64') },
    matchPolicy: 'Equivalent',
    objectSelector: {},
    // Real writes update the lock memory and the log. Dry runs do not.
    sideEffects: 'NoneOnDryRun',
    timeoutSeconds,
    admissionReviewVersions: ['v1'],
  };
}

function addressOf(address: WebhookAddress): Webhook['clientConfig'] {
  if (address.kind === 'url') return { url: address.url };
  const { namespace, name, port, path } = address;
  return { service: { namespace, name, port, path } };
}

function ruleFor(apiGroup: string, resources: readonly string[]): ResourceRule {
  const operations = ['CREATE', 'UPDATE', 'DELETE'];
  return { apiGroups: [apiGroup], apiVersions: ['*'], operations, resources, scope: 'Namespaced' };
}
