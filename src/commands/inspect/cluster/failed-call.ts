/** Words a failed call of the webhook for the user of a command. Pure. */
import { printable } from '../../../text/print/text.ts';
import { remedyFor } from '../../../stored/canary-outcome.ts';

/** LIMIT: the API server names the webhook and its URL before the cause, which takes about 250 characters. */
const detailMax = 600;

/** `detail` is absent if only the cause was stored. */
export function describeFailedCall({
  cause,
  detail,
}: {
  readonly cause: string;
  readonly detail?: string;
}): string {
  // The remedies are written for the log, and some refer to a field of its lines.
  const clauses = remedyFor(cause).split('; ');
  const remedy = clauses.filter((each) => !each.includes('`detail`')).join('; ');
  if (detail === undefined || cause === 'allowed') return remedy;
  return `${remedy}. The answer was: ${printable(detail, detailMax)}`;
}
