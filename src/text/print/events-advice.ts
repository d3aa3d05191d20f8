import { shellStep } from './advice.ts';

/** Says, as a clause, where a team sees its rejections. It may not read lockwarden's log, but each violation is an Event in its namespace. */
export function eventsAdvice(namespace: string): string {
  return `to see the last hour’s rejections, and allowed violations such as deletions: ${shellStep`kubectl events -n ${namespace}`}`;
}
