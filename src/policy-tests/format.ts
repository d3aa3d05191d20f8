/**
 * The format of policy tests (`*.locktest.yaml`). This is the only source of its TypeScript types, its validation and the
 * JSON Schema for editors. Most fields have defaults, so that a simple test takes a few lines. Durations are parsed to milliseconds.
 */
import { z } from 'zod';
import { lockKinds } from '../core/lock.ts';
import { apiVersion, clusterLockPolicy, lockPolicy } from '../policy/api.ts';
import { durationForm, durationMs } from '../policy/duration.ts';
import type { JsonSchema } from '../input/json-schema.ts';
import { editorSchemaOf } from '../policy/json-schema.ts';
import { reportedReasons, type Verdict } from './outcome.ts';

/** SOURCE: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/ */
const label = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/;
export const subdomain = /^[a-z0-9]([-.a-z0-9]{0,251}[a-z0-9])?$/;

const text = z.string().min(1);
const anyObject = z.record(z.string(), z.unknown());
const namespaceName = z.string().regex(label, 'it is not a valid namespace name');
const objectName = z.string().regex(subdomain, 'it is not a valid object name');

/** Converts a duration with an optional sign; 0 if it is invalid. */
export function signedMs(given: string): number {
  const ms = durationMs(given.replace(/^[+-]/, '')) ?? 0;
  return given.startsWith('-') ? -ms : ms;
}

const durationText = z
  .string()
  .regex(new RegExp(`^${durationForm}$`), 'give numbers with units, such as `500ms`, `15s` or `1m30s`');
const duration = durationText.transform(signedMs);

/** Lock records store whole seconds, at least one. */
const leaseDuration = durationText
  .refine((given) => {
    const ms = durationMs(given) ?? 0;
    return ms > 0 && ms % 1_000 === 0;
  }, 'give whole seconds, minutes or hours, such as `15s`')
  .transform(signedMs);

const offset = z
  .string()
  .regex(new RegExp(`^[+-]${durationForm}$`), 'give an offset with a sign, such as `+20s` or `-1m`')
  .transform(signedMs);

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
    .describe('The namespace of the lock. An existing one is used unchanged. Default: one for each test.'),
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

const reason = z.enum(reportedReasons);
const expectation = z
  .union(
    [
      z.enum(['allow', 'audit']),
      z.strictObject({ deny: reason.describe('Refused, for this reason.') }),
      z.strictObject({ warn: reason.describe('Allowed, with a warning for this reason among others.') }),
      z.strictObject({ audit: reason.describe('Allowed and recorded, for this reason.') }),
    ],
    'give `allow`, `audit`, `{ deny: REASON }`, `{ warn: REASON }` or `{ audit: REASON }`',
  )
  .describe(
    'The expected result; required for all actions except crash and freeze. allow: without a warning or a record. On a cluster, a client cannot see records, so a write that is only recorded counts as allowed.',
  )
  .transform((given): Verdict => {
    if (typeof given === 'string') return { kind: given, reasons: [] };
    if ('deny' in given) return { kind: 'deny', reasons: [given.deny] };
    if ('warn' in given) return { kind: 'warn', reasons: [given.warn] };
    return { kind: 'audit', reasons: [given.audit] };
  });

const lockWrites = ['acquire', 'renew', 'takeOver', 'release', 'delete', 'recreate', 'patch'] as const;

const step = z.strictObject({
  at: duration.optional().describe('The time since time 0. Default and minimum: that of the previous step.'),
  actor: text.describe('The name of the actor.'),
  action: z
    .enum([...lockWrites, 'crash', 'freeze', 'write'])
    .describe(
      'What the actor does, as client-go would. acquire: take a free lock, or create it. renew: renew its own lock. takeOver: take the lock from its holder. release: clear the holder. delete: delete the object. recreate: create it again after a deletion. patch: send `patch`. crash: its container ends, which the kubelet reports within a second. freeze: it stops unnoticed. write: change an object that a fence of the suite protects.',
    ),
  holder: text.optional().describe('The holder identity to write. Default: the actor’s identity.'),
  leaseDuration: leaseDuration.optional().describe('The lease duration to write in this step.'),
  patch: anyObject
    .optional()
    .describe(
      'For the action patch: a JSON merge patch. `$(now)`, `$(now-1h)` or `$(now+20s)` in a string is a time on the actor’s clock.',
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

/** Accepts any object. suite.ts validates it as the API server would, with error messages specific to policies. */
const inlinePolicy = anyObject.meta({
  anyOf: [lockPolicy, clusterLockPolicy].map((kind) => ({ ...editorSchemaOf(kind), $schema: undefined })),
});

export const suiteSchema = z.strictObject({
  apiVersion: z.literal(apiVersion).describe('The version of the format.'),
  kind: z.literal('LockTest').describe('LockTest.'),
  metadata: z
    .strictObject({ name: text.max(253) })
    .optional()
    .describe('The name of the suite. Default: the name of its folder or file.'),
  policies: z
    .array(z.union([text, inlinePolicy]))
    .optional()
    .describe(
      'The policies under test: inline, or as paths relative to this file. Files may also contain LockFences. A LockPolicy without a namespace covers the locks without a namespace. Default: only the built-in defaults.',
    ),
  namespaces: z.array(namespace).optional().describe('Namespaces with labels. Others need not be listed.'),
  lock: lock.optional().describe('The default lock of all tests.'),
  actors: actors.describe('The actors. If suite and test list none, every name in a step is an actor.'),
  tests: z.array(test).min(1).describe('The tests.'),
});

export type SuiteFile = z.infer<typeof suiteSchema>;
export type TestEntry = z.infer<typeof test>;
export type ActorEntry = z.infer<typeof actor>;
export type StepEntry = z.infer<typeof step>;

/** This schema forbids unknown fields. */
export const suiteJsonSchema: JsonSchema = {
  ...(z.toJSONSchema(suiteSchema, { io: 'input', target: 'draft-7', reused: 'inline' }) as JsonSchema),
  title: 'LockTest',
  description: 'A suite of tests of lock policies, for `lockwarden test`.',
};
