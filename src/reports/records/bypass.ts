/** A bypass: a write that ended a live lease and was stored, although no replica is known to have allowed it. Pure. */
import { z } from 'zod';
import { printable } from '../../text/print/text.ts';
import type { TimePeriod } from './coverage.ts';

/** The message of the log line, and the reason of the Event on the lock. */
export const webhookBypassLogMessage = 'lock write bypassed lockwarden';
export const webhookBypassEventReason = 'LockwardenBypassed';
/** The Event's annotation that has the bypass as JSON. */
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

/** LIMIT: room for a namespace and a name. A tenant chooses the identities. */
const text = z.string().transform((each) => printable(each, 400));

export const webhookBypassSchema = z.object({
  /** `lease/NAMESPACE/NAME` */
  lock: text,
  change: z.enum(Object.keys(changes) as LeaseEndingWriteKind[]),
  holder: text,
  newHolder: text.nullable(),
  /** When the write was made, in the API server's time. LIMIT: up to the year 9999, so that it can be printed. */
  atMs: z.number().min(0).max(253_402_300_799_000),
  /** The replicas that might have allowed it, and have not said whether they did. */
  unconfirmedBy: text.optional(),
});

export type WriteThatBypassedWebhook = Readonly<z.infer<typeof webhookBypassSchema>>;

/** Reads a bypass from a log line or an Event, which are untrusted. Null if it is not valid. */
export function parseWebhookBypass(value: unknown): WriteThatBypassedWebhook | null {
  return webhookBypassSchema.safeParse(value).data ?? null;
}

/**
 * The period before a bypass that reports count as not seen. LIMIT: other writes may have bypassed lockwarden since the canary last proved
 * that it is called.
 */
export function unverifiedPeriodBeforeBypass(atMs: number): TimePeriod {
  return { fromMs: Math.max(0, atMs - 10_000), toMs: atMs };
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
