/** Describes the facts that a command could not read. Pure. */
import type { KubeError, MissingPermission } from '../../../api-server/errors.ts';
import { joinAsEnglishList } from '../../../text/print/words.ts';

export interface UnreadData {
  /** What is not known as a result, as a clause of a sentence. */
  readonly consequence: string;
  /** The request that was denied or has failed. Null if the consequence has its own reason. */
  readonly error: KubeError | null;
}

/** A limit as one sentence, as JSON outputs have it. */
export function describeUnreadData({ consequence, error }: UnreadData): string {
  return error === null ? consequence : `${consequence}: ${error.message}`;
}

/** Keeps the first limit of each consequence. Many requests may have the same one, as when no pod may be read. */
export function distinctUnreadData(limits: readonly UnreadData[]): readonly UnreadData[] {
  return firstOfEach(limits, ({ consequence, error }) => `${consequence} ${error?.missing?.resource ?? ''}`);
}

/** For people: one line for all missing permissions, and one for each other reason. */
export function unreadDataWarningLines(limits: readonly UnreadData[]): readonly string[] {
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
    return `${joinAsEnglishList([...new Set(resources)], 'or')} in ${place}`;
  });
  return `not everything is known: \`${permissions[0]?.user ?? ''}\` may not read ${places.join(', or ')}`;
}

function firstOfEach(
  limits: readonly UnreadData[],
  keyOf: (limit: UnreadData) => string,
): readonly UnreadData[] {
  return [...Map.groupBy(limits, keyOf).values()].flatMap((all) => all.slice(0, 1));
}
