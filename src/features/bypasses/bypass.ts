/**
 * Describes a write that bypassed the webhook: the write ended an unexpired lease and was stored, although no lockwarden replica is known
 * to have allowed it. Pure.
 */
import { z } from 'zod';
import { printable } from '../../text/print/text.ts';

export const webhookBypassLogMessage = 'lock write bypassed lockwarden';
export const webhookBypassEventReason = 'LockwardenBypassed';
/** The annotation in which an Event carries, as JSON, the details of a write that bypassed the webhook. */
export const webhookBypassEventAnnotation = 'lockwarden.dev/bypass';

const changes = {
  takeover: 'taken over',
  release: 'released',
  shorten: 'cut short',
  'strip-timing': 'stripped of its times',
  delete: 'deleted or stripped of its record',
  create: 'created again',
} as const;

export type LeaseEndingWriteKind = keyof typeof changes;

/**
 * LIMIT: text fields are truncated to 400 characters, enough for a namespace and a name. Holder identities need a limit, because any tenant
 * can choose them.
 */
const text = z.string().transform((each) => printable(each, 400));

export const webhookBypassSchema = z.object({
  /** The lock whose lease the write ended, as `lease/NAMESPACE/NAME`. */
  lock: text,
  change: z.enum(Object.keys(changes) as LeaseEndingWriteKind[]),
  holder: text,
  newHolder: text.nullable(),
  /** The write's time in Unix milliseconds, by the API server's clock. LIMIT: up to the year 9999, so that it can be printed. */
  atMs: z.number().min(0).max(253_402_300_799_000),
  /** The lockwarden replicas that might have allowed the write, but have not answered whether they did. */
  unconfirmedBy: text.optional(),
});

export type WriteThatBypassedWebhook = Readonly<z.infer<typeof webhookBypassSchema>>;

/** Parses a write that bypassed the webhook from a log line or an Event, which are untrusted. Null if it is not valid. */
export function parseWebhookBypass(value: unknown): WriteThatBypassedWebhook | null {
  return webhookBypassSchema.safeParse(value).data ?? null;
}

export function describeWebhookBypass({
  change,
  holder,
  newHolder,
  unconfirmedBy,
}: WriteThatBypassedWebhook): string {
  const taker = newHolder === null || newHolder === holder ? '' : ` by \`${newHolder}\``;
  const verdict =
    unconfirmedBy === undefined
      ? 'no replica of lockwarden had allowed that write'
      : `no replica of lockwarden is known to have allowed that write (${unconfirmedBy} did not answer, and might have)`;
  return `it was ${changes[change]}${taker} while the lease of \`${holder}\` was live, and ${verdict}`;
}

export const webhookBypassAdvice =
  'An API server stored the write without an answer from lockwarden. Check that the old holder no longer leads, and that every API server reaches its pods within two seconds. One that does not logs "failed calling webhook".';
