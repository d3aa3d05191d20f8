/** A bypass is a stored write that ended a live lease, although no replica is known to have allowed it. Pure. */
import * as z from 'zod';
import { printable } from '../../text/print/text.ts';

export const bypassMessage = 'lock write bypassed lockwarden';
export const bypassEventReason = 'LockwardenBypassed';
/** The annotation of an Event that carries the bypass as JSON. */
export const bypassAnnotation = 'lockwarden.dev/bypass';

const changes = {
  takeover: 'taken over',
  release: 'released',
  shorten: 'cut short',
  'strip-timing': 'stripped of its times',
  delete: 'deleted or stripped of its record',
  create: 'created again',
} as const;

export type LeaseEndingWriteKind = keyof typeof changes;

/** LIMIT: enough for a namespace and a name. Identities need a limit, because any tenant can choose them. */
const text = z.string().transform((each) => printable(each, 400));

export const bypassSchema = z.object({
  /** As `lease/NAMESPACE/NAME`. */
  lock: text,
  change: z.enum(Object.keys(changes) as LeaseEndingWriteKind[]),
  holder: text,
  newHolder: text.nullable(),
  /** Unix milliseconds by the API server's clock. LIMIT: up to the year 9999, so that it can be printed. */
  atMs: z.number().min(0).max(253_402_300_799_000),
  /** The replicas that might have allowed the write, but have not answered. */
  unconfirmedBy: text.optional(),
  /** A holder that steps down would have made the same write. */
  mayBeHolder: z.literal(true).optional().catch(undefined),
});

export type Bypass = Readonly<z.infer<typeof bypassSchema>>;

/** Parses a bypass from a log line or an Event, which are untrusted. Null if it is invalid. */
export function parseBypass(value: unknown): Bypass | null {
  return bypassSchema.safeParse(value).data ?? null;
}

export function describeBypass({ change, holder, newHolder, unconfirmedBy }: Bypass): string {
  const taker = newHolder === null || newHolder === holder ? '' : ` by \`${newHolder}\``;
  const verdict =
    unconfirmedBy === undefined
      ? 'no replica of lockwarden had allowed that write'
      : `no replica of lockwarden is known to have allowed that write (${unconfirmedBy} did not answer, and might have)`;
  return `it was ${changes[change]}${taker} while the lease of \`${holder}\` was live, and ${verdict}`;
}

export const bypassAdvice =
  'An API server stored the write without an answer from lockwarden. Check that the old holder no longer leads, and that every API server reaches its pods within two seconds. One that does not logs "failed calling webhook".';
