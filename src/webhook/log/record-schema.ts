/**
 * The record of a violating write in the log, Events, the read API and `lockwarden replay`. Its keys are stable across versions.
 * docs/reference/logs.md explains them, and docs/review-record.schema.json is generated from this file.
 */
import { lockKinds } from '../../core/lock.ts';
import * as z from 'zod';
import { enforcementActions, reasonDescriptions, type ViolationReason } from '../../core/reasons.ts';

/** The version of the record's schema. It is incremented when a key is removed or changes its meaning, not when one is added. */
export const rejectionRecordVersion = 1;

/** LIMIT: names of Kubernetes objects have at most 253 characters, and holder identities are built from such names. */
export const recordTextLengthMax = 256;
/** LIMIT: as long as the message that the client receives. */
export const detailLengthMax = 1024;

const text = z.string().max(recordTextLengthMax);
const textOrNull = text.nullable();
const msOrNull = z.int().min(0).nullable();
const reason = z.enum(Object.keys(reasonDescriptions) as ViolationReason[]);
const reasons = z.array(reason).max(Object.keys(reasonDescriptions).length);
const instant = z.iso.datetime({ precision: 3 });

/**
 * The schema of the record, which is flat, so that log stores can index its fields. Untrusted text is made printable. Durations are whole
 * milliseconds.
 */
export const rejectionRecordSchema = z.strictObject({
  recordVersion: z.literal(rejectionRecordVersion).describe('Version of this schema.'),
  lockKind: z.enum(lockKinds).describe('Kind of the lock object.'),
  namespace: text.describe('Namespace of the lock object.'),
  name: text.describe('Name of the lock object.'),
  lockNamespace: text
    .optional()
    .describe('Only in the log: the namespace, under the key that every line about a lock has.'),
  lockName: text
    .optional()
    .describe('Only in the log: the name, under the key that every line about a lock has.'),
  lockUid: text.describe('UID of the lock object; empty for a creation.'),
  operation: z.enum(['CREATE', 'UPDATE', 'DELETE']).describe('Operation of the request.'),
  transition: text.describe('Type of the requested change to the lock, such as `takeover`.'),
  enforcement: z
    .enum(enforcementActions)
    .describe('Result: Deny (rejected), Warn (allowed with a warning) or Audit (allowed and recorded).'),
  rule: text.describe('Clause in docs/reference/rules.md for the most severe violation.'),
  reason: reason.describe('Reason of the most severe violation.'),
  alsoViolated: reasons.describe('Reasons of the other violations of the same write.'),
  neverRefusedFor: reasons
    .optional()
    .describe(
      'Reasons that would not reject this write even if set to Deny, such as a suspicion without proof.',
    ),
  exemptFrom: reasons
    .optional()
    .describe(
      'Only for an exempt requester: the reasons that could otherwise reject the write. May be empty.',
    ),
  exemptGroups: z
    .array(text)
    .optional()
    .describe('With exemptFrom: the requester’s groups that the policy exempts.'),
  relaxedFor: reasons
    .optional()
    .describe('Reasons that a policy has set to Warn or Audit, whatever the cluster’s default is.'),
  policy: text.describe('Source of the rules: `built-in defaults` or a policy.'),
  detail: z.string().max(detailLengthMax).describe('Message for the client.'),
  holder: textOrNull.describe('Holder before the write, or last holder of a deleted lock; null if none.'),
  wouldBeHolder: textOrNull.describe('Holder if the write is stored; null if none.'),
  wouldBeDurationMs: msOrNull
    .optional()
    .describe('Lease duration that the write asks for; null if none, or if the combined writes differ.'),
  requester: text.describe('User name of the requester.'),
  pod: textOrNull.describe('Pod that the requester’s token is bound to; null if none.'),
  podUid: textOrNull.describe('UID of that pod.'),
  freedBy: text
    .optional()
    .describe(
      'Only for a PrematureRecreation: the user who had deleted or emptied the lock, if that is known.',
    ),
  fieldManager: text
    .optional()
    .describe('Only for a creation or update without a pod: the field manager that it names; empty if none.'),
  evidence: z
    .enum(['observed', 'stamped', 'recorded', 'none'])
    .describe('Evidence for the time of the last renewal; `none` if there was no lease to enforce.'),
  elapsedMinMs: msOrNull.describe('Lower bound of the time since the last renewal.'),
  elapsedMaxMs: msOrNull.describe('Upper bound of the time since the last renewal; null if unbounded.'),
  leaseDurationMs: msOrNull.describe('Lease duration of the holder.'),
  remainingMinMs: msOrNull.describe('Lower bound of the remaining lease time.'),
  remainingMaxMs: msOrNull.describe('Upper bound of the remaining lease time.'),
  reviewUid: text.describe('UID of the admission review of the first write in this record.'),
  dryRun: z.boolean().describe('Whether the write was a dry run.'),
  instance: text.describe('Replica that reviewed the write.'),
  count: z.int().min(1).describe('Number of writes combined in this record.'),
  firstSeen: instant.describe(
    'Review time of the first write, by the API server’s clock if known. It can be about a second early.',
  ),
  lastSeen: instant.describe('Review time of the last write.'),
});

export type RejectionRecord = z.infer<typeof rejectionRecordSchema>;
