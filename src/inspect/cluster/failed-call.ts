/** Explains to the user of a command why the API server's call of lockwarden's webhook failed. Pure. */
import { printable } from '../../text/print/text.ts';
import { canaryFailureAdviceFor } from '../../webhook/canary/canary-outcome.ts';

/**
 * LIMIT: the API server's error message is cut to this many characters. The message begins with about 250 characters for the webhook's name
 * and URL, and the cause must still fit.
 */
const detailMax = 600;

/**
 * Advice for a failed webhook call, followed by the API server's error message (`detail`). That message is absent if the failure is known
 * only from a replica, which has stored just its category (`cause`).
 */
export function describeFailedWebhookCall({
  cause,
  detail,
}: {
  readonly cause: string;
  readonly detail?: string;
}): string {
  const remedy = canaryFailureAdviceFor(cause);
  if (detail === undefined || cause === 'allowed') return remedy;
  return `${remedy}. The answer was: ${printable(detail, detailMax)}`;
}
