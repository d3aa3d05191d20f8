/** Formats *limits*: the warnings about data that a command could not read from the cluster. Pure. */
import type { KubeError, MissingPermission } from '../../../kube-client/errors.ts';
import { joinWords } from '../../../text/print/words.ts';
import { firstOfEach } from '../../../general/lists.ts';

/** A warning that something could not be read. */
export interface UnreadData {
  /** What is missing from the output, as a clause such as "fences are not known". */
  readonly consequence: string;
  /** Null if no request failed, and `consequence` gives the reason itself. */
  readonly error: KubeError | null;
}

/** Words one warning as it appears in JSON output. */
export function describeUnreadData({ consequence, error }: UnreadData): string {
  return error === null ? consequence : `${consequence}: ${error.message}`;
}

/** Drops repeated warnings. Many requests can fail with the same consequence, as when the user may read no pod. */
export function distinctUnreadData(limits: readonly UnreadData[]): readonly UnreadData[] {
  return firstOfEach(limits, ({ consequence, error }) => `${consequence} ${error?.missing?.resource ?? ''}`);
}

/** Words the warnings for people: one line for all missing permissions, and one for each other error. */
export function unreadDataLines(limits: readonly UnreadData[]): readonly string[] {
  const byReason = firstOfEach(limits, ({ consequence, error }) => error?.message ?? consequence);
  const permissions = byReason.flatMap(({ error }) => error?.missing ?? []);
  if (permissions.length < 2) return byReason.map(describeUnreadData);
  const others = byReason.filter(({ error }) => error?.missing == null);
  return [describePermissions(permissions), ...others.map(describeUnreadData)];
}

function describePermissions(permissions: readonly MissingPermission[]): string {
  const places = [...Map.groupBy(permissions, ({ namespace }) => namespace)].map(([namespace, all]) => {
    const resources = all.map(({ verb, resource }) =>
      verb === 'watch' ? `changes of ${resource}` : resource,
    );
    const place = namespace === null ? 'the whole cluster' : `\`${namespace}\``;
    return `${joinWords([...new Set(resources)], 'or')} in ${place}`;
  });
  return `not everything is known: \`${permissions[0]?.user ?? ''}\` may not read ${places.join(', or ')}`;
}

export const podsGuessedMessage = 'the pods of holders are only guessed from their identities';

export const podsUnlistedMessage = 'whether pods run is not known';

export const holderUnreadMessage = 'whether its holder runs is not known';

export const demandUnknownMessage = 'whether locks were abandoned is not known';
