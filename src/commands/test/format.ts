/**
 * The schema of `*.locktest.yaml`, from which the types, the validation and the JSON Schema for editors are derived. Most fields have
 * defaults, so that a simple test takes a few lines. Durations are parsed to milliseconds.
 */
import * as z from 'zod';
import { lockKinds } from '../../core/lock.ts';
import { apiVersion, clusterPolicyDefinition, lockPolicyDefinition } from '../../policy/api.ts';
import { adviceOnBareNumber, parseDurationFlagMs } from '../../policy/duration.ts';
import type { JsonSchema } from '../../text/input/json-schema.ts';
import { editorSchemaOf } from '../../policy/json-schema.ts';
import { stepReasons, type ExpectedStepVerdict } from './outcome.ts';

/**
 * SOURCE: Kubernetes' rules for DNS label and DNS subdomain names, https://kubernetes.io/docs/concepts/overview/working-with-objects/names/
 */
const label = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/;
export const dnsSubdomainPattern = /^[a-z0-9]([-.a-z0-9]{0,251}[a-z0-9])?$/;

const text = z.string().min(1);
const anyObject = z.record(z.string(), z.unknown());
const namespaceName = z.string().regex(label, 'it is not a valid namespace name');
const objectName = z.string().regex(dnsSubdomainPattern, 'it is not a valid object name');

/** The pattern of a duration in a suite. Like a flag, and unlike a policy, it may count days. */
const suiteDurationSource = String.raw`(?:\d{1,6}(?:\.\d{1,3})?(?:ms|s|m|h|d))+`;

/** Matches `$(now)`, `$(now-1h)` and the like in a patch. */
export const timePlaceholder = new RegExp(String.raw`\$\(now((?:[+-]${suiteDurationSource})?)\)`, 'g');

/** Parses a duration with an optional sign, such as `-1m30s`. Returns 0 if it is invalid. */
export function parseSignedDurationMs(given: string): number {
  const ms = parseDurationFlagMs(given.replace(/^[+-]/, '')) ?? 0;
  return given.startsWith('-') ? -ms : ms;
}

/** A duration as text. Later checks skip one that does not match, so that it gets only one error. */
function durationMatching(pattern: string, advice: string, example: string): z.ZodString {
  const error = ({ input }: { readonly input?: unknown }): string =>
    adviceOnBareNumber(input, example) ?? advice;
  return z.string({ error }).regex(new RegExp(`^${pattern}$`), { error, abort: true });
}

const durationText = durationMatching(
  suiteDurationSource,
  'give numbers with the units ms, s, m, h or d, such as `500ms`, `15s` or `1m30s`',
  '15s',
);
const duration = durationText.transform(parseSignedDurationMs);

/** A lease duration. It must be whole seconds, because locks store seconds. */
const leaseDuration = durationText
  .refine((given) => {
    const ms = parseSignedDurationMs(given);
    return ms > 0 && ms % 1_000 === 0;
  }, 'give whole seconds, such as `15s`')
  .transform(parseSignedDurationMs);

const offset = durationMatching(
  `[+-]${suiteDurationSource}`,
  'give an offset with a sign, such as `+20s` or `-1m`',
  '+20s',
).transform(parseSignedDurationMs);

const start = z
  .strictObject({
    holder: text
      .optional()
      .describe('The actor that holds the lock, after an ordinary write. Default: none.'),
    leaseDuration: leaseDuration.optional().describe('The lease duration. Default: that of the lock.'),
    renewed: duration.optional().describe('How long before time 0 the holder took the lock. Default: 0s.'),
    transitions: z.int().min(0).optional().describe('How often the holder has changed. Default: 0.'),
  })
  .describe('The state of the lock at time 0. Default: the lock does not exist.');

const lock = z.strictObject({
  kind: z.enum(lockKinds).optional().describe('The kind of object that stores the lock. Default: Lease.'),
  namespace: namespaceName
    .optional()
    .describe('The namespace of the lock. In a cluster, a new one stands for it. Default: `locktest`.'),
  name: objectName.optional().describe('The name of the lock. Default: `lock`.'),
  leaseDuration: leaseDuration.optional().describe('The lease duration that actors write. Default: 15s.'),
  start: start.nullable().optional(),
});

const actor = z.strictObject({
  serviceAccount: objectName.optional().describe('Its ServiceAccount; not with user. Default: `candidate`.'),
  namespace: namespaceName.optional().describe('The namespace of its account and pod. Default: the lock’s.'),
  pod: objectName
    .nullish()
    .describe('The pod that its token is bound to; null for a long-lived token. Default: the actor’s name.'),
  user: text.optional().describe('The user it writes as, instead of a ServiceAccount.'),
  groups: z.array(text).optional().describe('The groups of that user.'),
  identity: text.optional().describe('Its holder identity. Default: the name of its pod, or else its own.'),
  clock: offset.optional().describe('How far its clock is ahead (`+20s`) or behind (`-20s`). Default: +0s.'),
  leaseDuration: leaseDuration.optional().describe('The lease duration it writes. Default: the lock’s.'),
  fieldManager: text.max(128).optional().describe('Its field manager. Default: its ServiceAccount or user.'),
});

const actors = z.record(z.string(), actor.nullable()).optional();

const reason = z.enum([...stepReasons, 'any']);
const message = text
  .optional()
  .describe('With deny or warn: text that the message must contain, such as the name of a policy.');

function expected(
  kind: ExpectedStepVerdict['kind'],
  given: z.infer<typeof reason>,
  says?: string,
): ExpectedStepVerdict {
  return { kind, reasons: given === 'any' ? [] : [given], ...(says !== undefined && { says }) };
}

const expectation = z
  .union(
    [
      z.enum(['allow', 'deny', 'warn', 'audit']),
      z.strictObject({ deny: reason.describe('Rejected, for this reason or for `any`.'), message }),
      z.strictObject({
        warn: reason.describe(
          'Allowed, with a warning for this reason or for `any`. There may be more warnings.',
        ),
        message,
      }),
      z.strictObject({ audit: reason.describe('Allowed and recorded, for this reason or for `any`.') }),
    ],
    'give `allow`, `deny`, `warn`, `audit`, `{ deny: REASON }`, `{ warn: REASON }` or `{ audit: REASON }`',
  )
  .describe(
    'The expected result; required for all actions except crash and freeze. allow: without a warning or a record. deny, warn, audit: for any reason of lockwarden. On a cluster, a client cannot see records, so they are checked offline.',
  )
  .transform((given) => {
    if (typeof given === 'string') return expected(given, 'any');
    if ('deny' in given) return expected('deny', given.deny, given.message);
    if ('warn' in given) return expected('warn', given.warn, given.message);
    return expected('audit', given.audit);
  });

export const stepActionDescriptions = {
  acquire: 'Takes a free lock, or creates it.',
  renew: 'Renews its own lock.',
  takeOver: 'Takes the lock from its holder, whether the lease has expired or not.',
  release: 'Clears the holder, whoever that is.',
  delete: 'Deletes the object.',
  recreate: 'Creates the lock again after a deletion, as its holder.',
  patch: 'Sends the merge patch in `patch`.',
  crash: 'Its container ends, which the kubelet reports within a second.',
  freeze: 'Stops writing, and nobody notices.',
  write: 'Changes an object that a fence of the suite protects. Runs only offline.',
} as const;

const actionHelp = Object.entries(stepActionDescriptions).map(([name, meaning]) => `${name}: ${meaning}`);

const step = z.strictObject({
  at: duration.optional().describe('The time since time 0. Default and minimum: that of the previous step.'),
  actor: text.describe('The name of the actor.'),
  action: z
    .enum(Object.keys(stepActionDescriptions) as (keyof typeof stepActionDescriptions)[])
    .describe(['What the actor does. It writes as client-go would.', ...actionHelp].join('\n')),
  holder: text.optional().describe('The holder identity to write. Default: the actor’s identity.'),
  leaseDuration: leaseDuration.optional().describe('The lease duration to write in this step.'),
  patch: anyObject
    .optional()
    .describe(
      'For the action patch: a JSON merge patch of the whole object. With `expect: allow`, a field that the object cannot have is an error. `$(now)`, `$(now-1h)` or `$(now+20s)` in a string is a time on the actor’s clock.',
    ),
  expect: expectation.optional(),
});

const test = z.strictObject({
  name: text.max(256).describe('What the test shows, as a sentence. Unique in its suite.'),
  lock: lock.optional().describe('Overrides fields of the suite’s lock.'),
  actors: actors.describe('Additional actors. They replace the suite’s actors of the same name.'),
  coveredBy: z
    .array(z.string())
    .optional()
    .describe(
      'The policies that must cover the lock, as `clusterlockpolicy/NAME` or `lockpolicy/NAMESPACE/NAME`. An empty list means that none may. Default: any policy of the suite, if it has policies.',
    ),
  steps: z.array(step).min(1).describe('What happens, in order.'),
});

const namespace = z.strictObject({
  name: namespaceName.describe('The name.'),
  labels: z.record(z.string(), z.string()).optional().describe('Its labels.'),
});

/**
 * A policy that is written in the suite itself. Any object passes here. suite.ts validates it as the API server would, with better
 * messages.
 */
const inlinePolicy = anyObject.meta({
  anyOf: [lockPolicyDefinition, clusterPolicyDefinition].map((kind) => ({
    ...editorSchemaOf(kind),
    $schema: undefined,
  })),
});

export const suiteSchema = z.strictObject({
  apiVersion: z.literal(apiVersion).describe('The version of the format.'),
  kind: z.literal('LockTest').describe('LockTest.'),
  metadata: z
    .strictObject({ name: text.max(253).describe('The name in reports and for `--run`.') })
    .optional()
    .describe('The name of the suite. Default: the name of its folder or file.'),
  policies: z
    .array(z.union([text, inlinePolicy]))
    .optional()
    .describe(
      'The policies under test: inline, or as paths of files or folders, relative to this file. Files may also contain LockFences and Namespaces. A LockPolicy without a namespace covers the locks without a namespace. Default: only the built-in defaults.',
    ),
  namespaces: z
    .array(namespace)
    .optional()
    .describe(
      'Namespaces with labels, which override those in the files of `policies`. Others need not be listed.',
    ),
  lock: lock.optional().describe('The default lock of all tests.'),
  actors: actors.describe('The actors. If suite and test list none, every name in a step is an actor.'),
  tests: z.array(test).min(1).describe('The tests.'),
});

/** A suite's file once it has passed the schema, before defaults are filled in. */
export type SuiteFile = z.infer<typeof suiteSchema>;
export type SuiteFileTest = z.infer<typeof test>;
export type SuiteFileActor = z.infer<typeof actor>;
export type SuiteFileStep = z.infer<typeof step>;

/** The format as a JSON Schema, for validation and completion in editors. It forbids unknown fields. */
export const suiteJsonSchema: JsonSchema = {
  ...(z.toJSONSchema(suiteSchema, { io: 'input', target: 'draft-7', reused: 'inline' }) as JsonSchema),
  title: 'LockTest',
  description: 'A suite of tests of lock policies, for `lockwarden test`.',
};
