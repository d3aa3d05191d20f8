/** The names of all kinds of lock, for users, for patterns and for the rules of Kubernetes. */
import { lockKindApiInfo, lockKinds, type LockKind } from './lock.ts';

const all = lockKinds.map((kind) => lockKindApiInfo[kind]);

/** Alternatives for a regular expression, without parentheses. */
export const lockKindPatterns = {
  /** The singular names, as in `lease/NAME`. */
  singular: lockKinds.join('|').toLowerCase(),
  /** The resource names, as in an API path. */
  resource: all.map(({ resource }) => resource).join('|'),
  /** As in the errors of the API server: `leases.coordination.k8s.io`. */
  qualified: all
    .map(({ group, resource }) => (group === '' ? resource : `${resource}.${group}`))
    .join('|')
    .replaceAll('.', String.raw`\.`),
};

const shortForms = lockKinds.map((kind) => `${kind.toLowerCase()}/NAME`);

/** How users name a lock, for the help and for errors. */
export const lockArgumentFormsText = `${shortForms.slice(0, -1).join(', ')} or ${shortForms.at(-1)}`;

/** The resources of some kinds, by API group. */
export function resourcesByGroup(
  kinds: readonly LockKind[],
): readonly { readonly group: string; readonly resources: readonly string[] }[] {
  const groups = Map.groupBy(kinds, (kind) => lockKindApiInfo[kind].group);
  return [...groups].map(([group, own]) => ({
    group,
    resources: own.map((kind) => lockKindApiInfo[kind].resource),
  }));
}
