/** Words a failed call of the webhook for the user of a command. Pure. */
import { printable } from '../../../text/print/text.ts';
import { canaryFailureAdviceFor } from '../../../stored/canary-outcome.ts';

/** LIMIT: the API server names the webhook and its URL before the cause, which takes about 250 characters. */
const detailMax = 600;

/** The remedy for a failed call of the webhook, with the API server's message. `detail` is absent if only the cause was stored. */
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
