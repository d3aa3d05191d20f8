/**
 * Defines the policy API, `lockwarden.dev/v1alpha1`, as zod schemas. They are the only source of the API's TypeScript types, its runtime
 * validation, the CRDs' OpenAPI schemas (tools/schemas/crd.ts) and the JSON Schemas for editors. `kubectl explain` shows the
 * descriptions.
 *
 * An absent field inherits from a less specific policy, and finally from the built-in defaults. So no field has a schema default: the API
 * server would store it as if the author had written it. Only the API server applies the `x-kubernetes-` keys, so code that reads a policy
 * must not rely on them.
 */
import * as z from 'zod';
import { lockKinds } from '../core/lock.ts';
import { enforcementActions, reasonDescriptions, type ViolationReason } from '../core/reasons.ts';
import { adviceOnPolicyDuration, policyDurationPattern } from './duration.ts';
import { namesRule, selectorRule } from './edit-rules.ts';
import { scopeRule } from './scope-rule.ts';
import { objectNameLengthMax } from '../core/names/object-name.ts';

export const apiGroup = 'lockwarden.dev';
export const apiVersion = `${apiGroup}/v1alpha1`;

/** LIMIT: a list stays readable. For more items, use a pattern or another policy. */
const listMaxItems = 64;
/** LIMIT: keeps an expression simple, and helps to bound its run time. */
const expressionMaxLength = 1024;

/** What lockwarden may do about a dead holder, from the mildest to the most aggressive. */
export const deadHolderActions = ['Wait', 'Record', 'Release', 'ReleaseSilent'] as const;

const reasonNames = Object.keys(reasonDescriptions) as [ViolationReason, ...ViolationReason[]];

const enforcement = z.enum(enforcementActions);

const namePattern = z
  .string()
  .min(1)
  .max(objectNameLengthMax)
  .regex(/^[a-z0-9*]([-.a-z0-9*]*[a-z0-9*])?$/)
  .describe('A name, in which `*` matches zero or more characters.');

const namePatterns = (description: string): z.ZodOptional<z.ZodArray<typeof namePattern>> =>
  z.array(namePattern).min(1).max(listMaxItems).optional().describe(description);

const durationError = ({ input }: { readonly input?: unknown }): string => adviceOnPolicyDuration(input);

const duration = (description: string): z.ZodOptional<z.ZodString> =>
  z
    .string({ error: durationError })
    .regex(new RegExp(policyDurationPattern), { error: durationError, abort: true })
    .max(16, 'give at most 16 characters')
    .optional()
    .describe(`${description} Numbers with units: \`500ms\`, \`15s\`, \`1m30s\`.`);

const expression = (description: string): z.ZodString =>
  z.string().min(1).max(expressionMaxLength).describe(description);

/** Attaches a CEL validation rule to a schema. Only the API server evaluates it, so the code must also handle the invalid values. */
function validation(rule: string, message: string): z.GlobalMeta {
  return { 'x-kubernetes-validations': [{ rule, message }] };
}

/** Marks a list as a map, whose items must be unique by the field `key`. */
function keyedBy(key: string): z.GlobalMeta {
  return { 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': [key] };
}

/**
 * Makes a server-side apply replace an object as a whole, as it also replaces an inherited one. Otherwise an edit to `{}` stores a blank field.
 * SOURCE: https://github.com/kubernetes/kubernetes/issues/135841
 */
const atomic: z.GlobalMeta = { 'x-kubernetes-map-type': 'atomic' };

const valuesRule = "(self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values) > 0)";
const valuesMessage = 'values go with In and NotIn, and only with those';

const requirement = z
  .object({
    key: z.string().min(1).max(317).describe('The label’s key.'),
    operator: z.enum(['In', 'NotIn', 'Exists', 'DoesNotExist']).describe('How the label is compared.'),
    values: z
      .array(z.string().max(63))
      .max(listMaxItems)
      .optional()
      .describe('The label values. Required for In and NotIn, and not allowed otherwise.'),
  })
  .refine(
    ({ operator, values = [] }) => ['In', 'NotIn'].includes(operator) === values.length > 0,
    valuesMessage,
  )
  .meta(validation(valuesRule, valuesMessage));

const labelSelector = z
  .object({
    matchLabels: z
      .record(z.string().max(317), z.string().max(63))
      .optional()
      .describe('Labels that the namespace must have, with these values.'),
    matchExpressions: z
      .array(requirement)
      .max(listMaxItems)
      .optional()
      .describe('Requirements that must all be met.'),
  })
  .meta({ ...atomic, 'x-kubernetes-validations': [selectorRule] })
  .describe('A label selector for namespaces.');

const kinds = z
  .array(z.enum(lockKinds))
  .min(1)
  .max(3)
  .optional()
  .meta({ 'x-kubernetes-list-type': 'set' })
  .describe('The kinds of lock to match. Default: all.');

const match = {
  kinds,
  names: namePatterns(
    'The lock names to match; * stands for any characters. An edit cannot remove the list, so write `*` to widen it to all locks. Default: all.',
  ),
  excludeNames: namePatterns(
    'The lock names that this policy skips. Other policies and the defaults still apply.',
  ),
};

const localMatch = z.object(match).describe('Selects locks in this namespace. Default: all.');

const clusterMatch = z
  .object({
    ...match,
    namespaces: namePatterns(
      'The namespaces to match; * stands for any characters, so `*` alone means the whole cluster. Required unless there is a namespaceSelector. Namespaces that lockwarden skips by default, such as kube-system and kube-public, match only by their full name.',
    ),
    excludeNamespaces: namePatterns(
      'The namespaces that this policy skips. Other policies and the defaults still apply.',
    ),
    namespaceSelector: labelSelector.optional().describe('Restricts the matched namespaces by label.'),
  })
  .describe(
    'Selects locks in the cluster. A new policy needs `namespaces`, or a `namespaceSelector` that is not empty.',
  );

const rule = z.object({
  reason: z.enum(reasonNames).describe('The rule, identified by the reason in its denials.'),
  enforcement: enforcement.describe('How violations of this rule are handled.'),
});

const ruleEnforcements = z.array(rule).min(1).max(listMaxItems).optional().meta(keyedBy('reason'));

const leaseDuration = z
  .object({
    min: duration('The shortest allowed lease duration.'),
    max: duration('The longest allowed lease duration.'),
  })
  .meta(
    validation(
      '!has(self.min) || !has(self.max) || duration(self.min) <= duration(self.max)',
      'min must not be longer than max',
    ),
  )
  .meta(atomic)
  .describe(
    'Limits the duration when a lock is taken or its lease is lengthened (LeaseDurationOutOfBounds).',
  );

const candidates = z
  .object({
    serviceAccounts: z
      .array(
        z
          .string()
          .max(2 * objectNameLengthMax)
          .regex(/^([a-z0-9]([-a-z0-9]*[a-z0-9])?\/)?[a-z0-9]([-.a-z0-9]*[a-z0-9])?$/),
      )
      .min(1)
      .max(listMaxItems)
      .optional()
      .describe(
        'ServiceAccounts that may take the lock (CandidateNotAllowed), as `namespace/name`. A LockPolicy also accepts `name` for one in its own namespace.',
      ),
    holder: z
      .enum(['Any', 'PodName', 'PodNamePrefix'])
      .optional()
      .describe(
        'How the holder identity must match the pod that the requester’s token is bound to (HolderMismatch). Any: no check. PodName: it equals the pod name. PodNamePrefix: it starts with the pod name. Default: Any.',
      ),
    holderExpression: expression(
      'A CEL expression that must be true when the lock is taken (HolderMismatch). It has the same variables as `conditions`.',
    ).optional(),
  })
  .meta(atomic)
  .describe('Who may take the lock. Renewals by the current holder are not checked.');

const condition = z.object({
  name: z
    .string()
    .max(63)
    .regex(/^[A-Za-z]([-_A-Za-z0-9]*[A-Za-z0-9])?$/)
    .describe('The name of the condition, shown in messages.'),
  expression: expression(
    'A CEL expression that must be true. Variables: `operation`, `transition`, `lock` (kind, namespace, name), `before` and `after` (held, holder, leaseDurationSeconds, transitions), `lease` (state, elapsedSeconds, remainingSeconds), `requester` (username, groups, serviceAccount, pod). The function `like(text, pattern)` matches a pattern, in which `*` stands for zero or more characters.',
  ),
  message: z.string().max(256).optional().describe('The denial message. Default: the expression.'),
});

const deadHolder = z
  .object({
    action: z
      .enum(deadHolderActions)
      .optional()
      .describe(
        'Wait lets the lease expire. Record also reports when the lock could have been released. Release releases it once the kubelet reports that the holder’s process has ended. ReleaseSilent also releases it without proof after two missed renewals, if a LockFence rejects late writes of the old leader. Default: Wait.',
      ),
    container: z
      .string()
      .max(63)
      .regex(/^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/)
      .optional()
      .describe('The container that runs the election. If unset, all containers of the pod must have ended.'),
  })
  .meta(atomic)
  .describe('How to handle a Lease whose holder dies before it expires.');

const settings = {
  enforcement: enforcement
    .optional()
    .describe(
      'How violations are handled: Deny rejects them, Warn allows them with a warning to the client, and Audit only records them. This is an upper limit: rules that only warn in the profile still only warn under Deny. Inherited if unset; the built-in default is Deny.',
    ),
  profile: z
    .enum(['Compatible', 'Strict'])
    .optional()
    .describe(
      'Compatible suits clients of every language. Strict also rejects what client-go never writes: early takeovers from a dead holder, odd transition counts, acquire times that change on a renewal, renew times that go backwards or are far from the API server’s time.',
    ),
  rules: ruleEnforcements.describe('Enforcement per rule. Overrides `enforcement` and `profile`.'),
  tolerance: duration(
    'How long before it expires a lease may be taken over, at most 10s. Inherited if unset; the built-in default is 1s.',
  ).meta(validation("duration(self) <= duration('10s')", 'at most 10s')),
  leaseDuration: leaseDuration.optional(),
  candidates: candidates.optional(),
  deletion: z
    .enum(['Tombstone', 'Deny'])
    .optional()
    .describe(
      'How the deletion of a live lock is handled. Tombstone allows it, and protects the name until the lease would have expired. Deny rejects it.',
    ),
  staleRenewTime: z
    .enum(['Delay', 'Deny'])
    .optional()
    .describe(
      'How a new holder is handled whose renew time is more than its lease behind, or who keeps the last holder’s times (StaleRenewTime). Delay rejects a slow clock until two leases after the last renewal, and only warns of it on a free or new lock. Deny always rejects it, so the lock can stay without a leader, and its backup cannot be restored. Inherited if unset; the built-in default is Delay.',
    ),
  exempt: z
    .object({
      users: z
        .array(z.string().min(1).max(256))
        .max(listMaxItems)
        .optional()
        .describe('Exact user names. That of a ServiceAccount is `system:serviceaccount:NAMESPACE:NAME`.'),
      groups: z.array(z.string().min(1).max(256)).max(listMaxItems).optional().describe('Exact group names.'),
    })
    .meta(atomic)
    .optional()
    .describe(
      'Users and groups that get a warning instead of a rejection, for emergency access. Replaces both inherited lists.',
    ),
  conditions: z
    .array(condition)
    .max(16)
    .optional()
    .meta(keyedBy('name'))
    .describe(
      'Additional conditions for writes that change the state of the lock, except renewals (ConditionNotMet). The conditions of all matching policies apply.',
    ),
  inspectRenewals: z
    .boolean()
    .optional()
    .describe(
      'Whether plain renewals are also reviewed, at the cost of one webhook call each. Inherited if unset; the built-in default is false.',
    ),
  deadHolder: deadHolder.optional(),
  failurePolicy: z
    .enum(['Ignore', 'Fail'])
    .optional()
    .describe(
      'How the API server handles writes to these locks, except renewals, while lockwarden does not answer. Ignore lets most pass, but usually no early takeover of a Lease. Fail applies to their whole namespace. Inherited if unset; the built-in default is Ignore.',
    ),
  message: z
    .string()
    .min(1)
    .max(256)
    .optional()
    .describe('Text that is added to each denial, such as whom to contact.'),
};

const floor = z
  .object({
    enforcement: enforcement
      .optional()
      .describe(
        'The weakest enforcement that a LockPolicy may set. A write that the ClusterLockPolicies reject gets at least this enforcement, whichever fields a LockPolicy sets. Default: the strictest that this policy sets in `enforcement` or `rules`, and Deny if it has no `enforcement`.',
      ),
    rules: ruleEnforcements.describe('The weakest enforcement that a LockPolicy may set, per rule.'),
    toleranceMax: duration(
      'The longest tolerance that a LockPolicy may set. If unset, the floor keeps the tolerance of the ClusterLockPolicies.',
    ),
    exemptions: z
      .enum(['Allowed', 'Forbidden'])
      .optional()
      .describe('Whether a LockPolicy may exempt users and groups. Default: Forbidden.'),
  })
  .meta(atomic)
  .describe('Minimum requirements that a LockPolicy cannot weaken.');

const localSpec = z
  .object({ match: localMatch.optional(), ...settings })
  .meta({ 'x-kubernetes-validations': [namesRule] })
  .describe('Selects locks in the namespace, and configures their protection.');

const clusterFields = { match: clusterMatch.optional(), ...settings, floor: floor.optional() };

const clusterSpec = z
  .object(clusterFields)
  .meta({
    'x-kubernetes-validations': [
      scopeRule(Object.keys(clusterFields), Object.keys(clusterMatch.shape)),
      namesRule,
      {
        rule: "!has(self.candidates) || !has(self.candidates.serviceAccounts) || self.candidates.serviceAccounts.all(account, account.contains('/'))",
        message: 'candidates.serviceAccounts of a ClusterLockPolicy need `namespace/name`',
      },
      {
        rule: "!has(self.failurePolicy) || self.failurePolicy != 'Fail' || !has(self.match) || !has(self.match.namespaces) || !self.match.namespaces.exists(name, name in ['kube-system', 'kube-public', 'kube-node-lease'])",
        message:
          'the control plane is never made to wait for lockwarden: failurePolicy Fail is not allowed for kube-system, kube-public or kube-node-lease',
      },
    ],
  })
  .describe('Selects locks in the cluster, and configures their protection.');

const count = (description: string): z.ZodOptional<z.ZodInt> =>
  z.int().min(0).optional().describe(description);

const status = z
  .object({
    observedGeneration: count('The generation that this status describes.'),
    locksMatched: count('The number of locks that the policy applies to.'),
    rejections: count('The number of writes rejected because of this policy.'),
    releaseDeniedIn: z
      .array(z.string().max(63))
      .optional()
      .describe(
        'The namespaces in which lockwarden lacks the permission to release this policy’s locks early.',
      ),
    lastValid: z
      .object({
        generation: z.int().min(0).describe('The generation of that version.'),
        spec: z.string().describe('Its `spec`, as JSON.'),
        checks: z
          .object({
            hash: z.string().max(64).describe('A hash of the `spec` without its messages.'),
            since: z.string().max(64).describe('When that last changed.'),
          })
          .optional()
          .describe('For `review --may-enforce`, once the policy has been edited.'),
      })
      .optional()
      .describe(
        'The last valid version. It stays in force while the policy is invalid, also after a restart.',
      ),
    conditions: z
      .array(
        z.object({
          type: z
            .string()
            .max(316)
            .describe(
              'Ready, Conflicted, Invalid, StandIn, EarlyRelease, Enforcing, LocksOut, Mistaken or HasWarnings. Enforcing is True if each known theft of the policy’s locks is rejected now. A LockFence has only Ready.',
            ),
          status: z.enum(['True', 'False', 'Unknown']).describe('The status of the condition.'),
          observedGeneration: count('The generation that this condition describes.'),
          lastTransitionTime: z
            .string()
            .meta({ format: 'date-time' })
            .describe('When the status last changed.'),
          reason: z.string().min(1).max(1024).describe('A machine-readable reason for the status.'),
          message: z.string().max(32_768).describe('A human-readable explanation of the status.'),
        }),
      )
      .max(16)
      .optional()
      .meta(keyedBy('type'))
      .describe('The current conditions of this object.'),
  })
  .describe('The state of the policy, as observed by lockwarden.');

/** What a CRD is generated from. */
export interface CustomKindDefinition {
  readonly kind: string;
  readonly plural: string;
  readonly shortName: string;
  readonly scope: 'Namespaced' | 'Cluster';
  readonly description: string;
  readonly spec: z.ZodType;
  readonly status: z.ZodType;
}

export const lockPolicyDefinition = {
  kind: 'LockPolicy',
  plural: 'lockpolicies',
  shortName: 'lockpol',
  scope: 'Namespaced',
  description: 'LockPolicy configures the protection of leader-election locks in its namespace.',
  spec: localSpec,
  status,
} as const satisfies CustomKindDefinition;

export const clusterPolicyDefinition = {
  kind: 'ClusterLockPolicy',
  plural: 'clusterlockpolicies',
  shortName: 'clockpol',
  scope: 'Cluster',
  description:
    'ClusterLockPolicy configures the protection of leader-election locks across the cluster, and sets minimum requirements for LockPolicies.',
  spec: clusterSpec,
  status,
} as const satisfies CustomKindDefinition;

export type LockPolicySpec = z.infer<typeof localSpec>;
export type ClusterLockPolicySpec = z.infer<typeof clusterSpec>;
export type PolicyStatus = z.infer<typeof status>;

/** A custom resource as the API server sends it. Its `spec` is unvalidated until it is parsed. */
export interface CustomResourceObject<Status> {
  readonly apiVersion?: string;
  readonly kind?: string;
  readonly metadata?: {
    readonly name?: string;
    readonly generateName?: string;
    readonly namespace?: string;
    readonly uid?: string;
    readonly resourceVersion?: string;
    readonly generation?: number;
    readonly creationTimestamp?: string | null;
    readonly labels?: Readonly<Partial<Record<string, string>>>;
  };
  readonly spec?: unknown;
  readonly status?: Status;
}

/**
 * Where the API server serves a custom resource. It duplicates `Resource` in src/kube-client/paths.ts, which this folder may not import.
 */
export interface CustomResourceEndpoint<Status> {
  readonly apiVersion: string;
  readonly plural: string;
  readonly objectType?: CustomResourceObject<Status>;
}

export type LockPolicyObject = CustomResourceObject<PolicyStatus>;

export const policyResources: Readonly<
  Record<'LockPolicy' | 'ClusterLockPolicy', CustomResourceEndpoint<PolicyStatus>>
> = {
  LockPolicy: { apiVersion, plural: lockPolicyDefinition.plural },
  ClusterLockPolicy: { apiVersion, plural: clusterPolicyDefinition.plural },
};

/** The reason of `Ready` that `lockwarden uninstall` leaves on fences and policies. */
export const uninstalledReason = 'Uninstalled';
