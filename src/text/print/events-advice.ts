import { shellStep } from './advice.ts';

/** Says, as a clause, where a team sees its rejections. It may not read lockwarden's log, but each violation is an Event in its namespace. */
export function eventsAdvice(namespace: string): string {
  return `to see the rejections of the last hour, and who wrote: ${shellStep`kubectl events -n ${namespace}`}`;
}
