/**
 * The policy API, `lockwarden.dev/v1alpha1`. This is the only source of its TypeScript types, its runtime validation, the CRDs'
 * OpenAPI schemas (crd.ts) and the JSON Schemas for editors. `kubectl explain` shows the descriptions.
 *
 * An absent field inherits from a less specific policy, and finally from the built-in defaults. So a field has a default only if it
 * is set together with its parent object. Defaults and `x-kubernetes-` keys are copied into the CRDs, and only the API server
 * applies them: code that reads a policy must not rely on them.
 */
import { z } from 'zod';
import { lockKinds } from '../core/lock.ts';
import { enforcements, reasons, type Reason } from '../core/reasons.ts';
import { durationForm } from './duration.ts';

export const apiGroup = 'lockwarden.dev';
export const apiVersion = `${apiGroup}/v1alpha1`;

/** LIMIT: the API server accepts no longer name. */
const nameMaxLength = 253;
/** LIMIT: lists should stay readable. For more entries, use a pattern or another policy. */
const listMaxItems = 64;
/** LIMIT: keeps expressions simple, and bounds their run time. */
const expressionMaxLength = 1024;

/** Actions for a lock whose holder has died, mildest first. */
export const deadHolderActions = ['Wait', 'Record', 'Release', 'ReleaseSilent'] as const;

const reasonNames = Object.keys(reasons) as [Reason, ...Reason[]];

const enforcement = z.enum(enforcements);

/** Lower case, digits, `-`, `.`, and `*` for any run of characters. */
const namePattern = z
  .string()
  .min(1)
  .max(nameMaxLength)
  .regex(/^[a-z0-9*]([-.a-z0-9*]*[a-z0-9*])?$/)
  .describe('A name, in which `*` stands for any run of characters, also none.');

const namePatterns = (description: string): z.ZodOptional<z.ZodArray<typeof namePattern>> =>
  z.array(namePattern).min(1).max(listMaxItems).optional().describe(description);

const duration = (description: string): z.ZodOptional<z.ZodString> =>
  z
    .string()
    .max(16)
    .regex(new RegExp(`^${durationForm}$`))
    .optional()
    .describe(`${description} Numbers with units: \`500ms\`, \`15s\`, \`1m30s\`.`);

const expression = (description: string): z.ZodString =>
  z.string().min(1).max(expressionMaxLength).describe(description);

/** A CEL validation rule for the API server. lockwarden also refuses such values itself, or makes them harmless. */
function validation(rule: string, message: string): z.GlobalMeta {
  return { 'x-kubernetes-validations': [{ rule, message }] };
}

/** Marks a list whose entries are unique by `key`. */
function keyedBy(key: string): z.GlobalMeta {
  return { 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': [key] };
}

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
      .describe('For In and NotIn, the values.'),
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
      .describe('Labels that must all be there with these values.'),
    matchExpressions: z
      .array(requirement)
      .max(listMaxItems)
      .optional()
      .describe('Requirements that must all be met.'),
  })
  .describe('A selector over the labels of namespaces.');

const kinds = z
  .array(z.enum(lockKinds))
  .min(1)
  .max(3)
  .optional()
  .meta({ 'x-kubernetes-list-type': 'set' })
  .describe('Kinds of lock. All, if absent.');

const match = {
  kinds,
  names: namePatterns('Names of locks; any of them. All locks, if absent.'),
  excludeNames: namePatterns('Names of locks that are left out again.'),
};

const localMatch = z.object(match).describe('Which locks of this namespace. All, if absent.');

const clusterMatch = z
  .object({
    ...match,
    namespaces: namePatterns(
      'Names of namespaces; any of them. All, if absent; but kube-system, kube-public and what lockwarden leaves alone by itself only where their full name is given.',
    ),
    excludeNamespaces: namePatterns('Names of namespaces that are left out again.'),
    namespaceSelector: labelSelector.optional().describe('Namespaces by their labels, among those named.'),
  })
  .describe('Which locks of the cluster. All, if absent.');

const rule = z.object({
  reason: z.enum(reasonNames).describe('The rule, by the reason that its denials carry.'),
  enforcement: enforcement.describe('What a violation of this rule causes.'),
});

const ruleEnforcements = z.array(rule).min(1).max(listMaxItems).optional().meta(keyedBy('reason'));

const leaseDuration = z
  .object({
    min: duration('The shortest lease that may be taken.'),
    max: duration('The longest lease that may be taken.'),
  })
  .meta(
    validation(
      '!has(self.min) || !has(self.max) || duration(self.min) <= duration(self.max)',
      'min must not be longer than max',
    ),
  )
  .describe('Bounds on the lease duration of whoever takes a lock (LeaseDurationOutOfBounds).');

const candidates = z
  .object({
    serviceAccounts: z
      .array(
        z
          .string()
          .max(2 * nameMaxLength)
          .regex(/^([a-z0-9]([-a-z0-9]*[a-z0-9])?\/)?[a-z0-9]([-.a-z0-9]*[a-z0-9])?$/),
      )
      .min(1)
      .max(listMaxItems)
      .optional()
      .describe(
        'ServiceAccounts that may take the lock, `name` for one of the lock’s namespace or `namespace/name` (CandidateNotAllowed).',
      ),
    holder: z
      .enum(['Any', 'PodName', 'PodNamePrefix'])
      .optional()
      .meta({ default: 'Any' })
      .describe(
        'How the holder must agree with the pod of the token that takes the lock: not at all, be its name, or begin with it (HolderMismatch).',
      ),
    holderExpression: expression(
      'A CEL expression that must be true of whoever takes the lock (HolderMismatch). The variables are those of conditions.',
    ).optional(),
  })
  .describe('Who may take the lock. Renewals by who holds it already are not asked.');

const condition = z.object({
  name: z
    .string()
    .max(63)
    .regex(/^[A-Za-z]([-_A-Za-z0-9]*[A-Za-z0-9])?$/)
    .describe('A name for messages.'),
  expression: expression(
    'A CEL expression that must be true. Variables: `operation`, `transition`, `lock` (kind, namespace, name), `before` and `after` (held, holder, leaseDurationSeconds, transitions), `lease` (state, elapsedSeconds, remainingSeconds), `requester` (username, groups, serviceAccount, pod). The function `like(text, pattern)` compares with `*` for any run of characters.',
  ),
  message: z.string().max(256).optional().describe('What the denial says. The expression, if absent.'),
});

const deadHolder = z
  .object({
    action: z
      .enum(deadHolderActions)
      .optional()
      .meta({ default: 'Wait' })
      .describe(
        'Wait lets the lease run out. Record also reports when the lock could have been released. Release releases it once the kubelet has reported that the holder’s process has ended. ReleaseSilent does so after two missed renewals, without proof, where a LockFence refuses late writes of the old leader.',
      ),
    container: z
      .string()
      .max(63)
      .regex(/^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/)
      .optional()
      .describe('The container that elects. If absent, every container of the pod must have ended.'),
  })
  .describe('What happens to a Lease whose holder dies before its lease has run out.');

const settings = {
  enforcement: enforcement
    .optional()
    .describe(
      'What violations cause: Deny refuses them, Warn lets them pass with a warning to the client, Audit only records them. A ceiling: rules that only warn by their profile go on warning under Deny. Deny, if nothing says otherwise.',
    ),
  profile: z
    .enum(['Compatible', 'Strict'])
    .optional()
    .describe(
      'Compatible suits clients of every language. Strict also refuses what client-go never writes: odd transition counts, acquire times that change on a renewal, renew times that go backwards or are far from the API server’s time.',
    ),
  rules: ruleEnforcements.describe('Enforcement of single rules, over enforcement and profile.'),
  tolerance: duration(
    'How much before its end a lease may be taken. 1s, if nothing says otherwise; at most 10s.',
  ).meta(validation("duration(self) <= duration('10s')", 'at most 10s')),
  leaseDuration: leaseDuration.optional(),
  candidates: candidates.optional(),
  deletion: z
    .enum(['Tombstone', 'Deny'])
    .optional()
    .describe(
      'What deleting a live lock does: it passes, and the name stays guarded until the lease would have run out, or it is refused.',
    ),
  exempt: z
    .object({
      users: z.array(z.string().min(1).max(256)).max(listMaxItems).optional().describe('User names.'),
      groups: z.array(z.string().min(1).max(256)).max(listMaxItems).optional().describe('Groups.'),
    })
    .optional()
    .describe('Who may break the rules with a warning: break-glass.'),
  conditions: z
    .array(condition)
    .max(16)
    .optional()
    .meta(keyedBy('name'))
    .describe(
      'What must also be true of a write that changes a promise (ConditionNotMet). Those of all policies of a lock add up.',
    ),
  inspectRenewals: z
    .boolean()
    .optional()
    .describe(
      'Have plain renewals reviewed too, which costs each of them a call. false, if nothing says otherwise.',
    ),
  deadHolder: deadHolder.optional(),
  failurePolicy: z
    .enum(['Ignore', 'Fail'])
    .optional()
    .describe(
      'What the API server does with writes to these locks, renewals excepted, while lockwarden does not answer. Ignore, if nothing says otherwise.',
    ),
  message: z
    .string()
    .min(1)
    .max(256)
    .optional()
    .describe('What each denial says besides, such as whom to ask.'),
};

const floor = z
  .object({
    enforcement: enforcement
      .optional()
      .meta({ default: 'Audit' })
      .describe('No policy of a namespace goes below this.'),
    rules: ruleEnforcements.describe('The same for single rules.'),
    toleranceMax: duration('The longest tolerance that a policy of a namespace may set.'),
    exemptions: z
      .enum(['Allowed', 'Forbidden'])
      .optional()
      .meta({ default: 'Forbidden' })
      .describe('Whether policies of a namespace may exempt anybody. Forbidden, if absent.'),
  })
  .describe('What policies of a namespace cannot go below.');

const localSpec = z
  .object({ match: localMatch.optional(), ...settings })
  .describe('How which locks of the namespace are guarded.');

const clusterSpec = z
  .object({ match: clusterMatch.optional(), ...settings, floor: floor.optional() })
  .meta({
    'x-kubernetes-validations': [
      {
        rule: "!has(self.candidates) || !has(self.candidates.serviceAccounts) || self.candidates.serviceAccounts.all(account, account.contains('/'))",
        message: 'candidates.serviceAccounts of a ClusterLockPolicy need `namespace/name`',
      },
      {
        rule: "!has(self.failurePolicy) || self.failurePolicy != 'Fail' || !has(self.match) || !has(self.match.namespaces) || !self.match.namespaces.exists(name, name in ['kube-system', 'kube-public', 'kube-node-lease'])",
        message:
          'the control plane is never made to wait for lockwarden: failurePolicy Fail cannot be had for kube-system, kube-public or kube-node-lease',
      },
    ],
  })
  .describe('How which locks of the cluster are guarded.');

const count = (description: string): z.ZodOptional<z.ZodInt> =>
  z.int().min(0).optional().describe(description);

const status = z
  .object({
    observedGeneration: count('The generation that the rest is about.'),
    locksMatched: count('How many locks there are that the policy has a say in.'),
    rejections: count(
      'How many writes have been refused under it, counted from when the counting replica started.',
    ),
    conditions: z
      .array(
        z.object({
          type: z.string().max(316).describe('Ready, Conflicted, Invalid, StandIn or EarlyRelease.'),
          status: z.enum(['True', 'False', 'Unknown']).describe('Whether it holds.'),
          observedGeneration: count('The generation it was seen at.'),
          lastTransitionTime: z.string().meta({ format: 'date-time' }).describe('Since when.'),
          reason: z.string().min(1).max(1024).describe('Why, in one word.'),
          message: z.string().max(32_768).describe('Why, in a sentence.'),
        }),
      )
      .max(16)
      .optional()
      .meta(keyedBy('type'))
      .describe('What there is to say about the policy.'),
  })
  .describe('What lockwarden makes of the policy.');

/** The names and schemas of a custom resource kind. */
export interface ApiKind {
  readonly kind: string;
  readonly plural: string;
  readonly shortName: string;
  readonly scope: 'Namespaced' | 'Cluster';
  readonly description: string;
  readonly spec: z.ZodType;
  readonly status: z.ZodType;
}

export const lockPolicy = {
  kind: 'LockPolicy',
  plural: 'lockpolicies',
  shortName: 'lockpol',
  scope: 'Namespaced',
  description: 'LockPolicy says how the election locks of its namespace are guarded.',
  spec: localSpec,
  status,
} as const satisfies ApiKind;

export const clusterLockPolicy = {
  kind: 'ClusterLockPolicy',
  plural: 'clusterlockpolicies',
  shortName: 'clockpol',
  scope: 'Cluster',
  description:
    'ClusterLockPolicy says how election locks of the whole cluster are guarded, and what the policies of namespaces cannot go below.',
  spec: clusterSpec,
  status,
} as const satisfies ApiKind;

export type LockPolicySpec = z.infer<typeof localSpec>;
export type ClusterLockPolicySpec = z.infer<typeof clusterSpec>;
export type PolicyStatus = z.infer<typeof status>;
