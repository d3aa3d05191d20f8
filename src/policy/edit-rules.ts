/**
 * The CRDs' rules that an edit does not widen a policy by accident. Whoever deletes the last item of a list means "none", but tools then
 * remove the list, which means "all". The API server evaluates the rules, so they hold with every tool and without a replica.
 */

/** What to write in a policy that is meant for all locks. */
export const allLocksAdvice =
  "for all locks, write `names: ['*']` under `match`; for none, delete the policy";

export const emptySelectorAdvice = 'for all of `match.namespaces`, delete `namespaceSelector`';

/** Whether a field of `match` has a value. */
function has(spec: 'self' | 'oldSelf', field: string): string {
  return `has(${spec}.match) && has(${spec}.match.${field})`;
}

const hadLimitedNames = `${has('oldSelf', 'names')} && !('*' in oldSelf.match.names)`;
const losesKinds = `${has('oldSelf', 'kinds')} && !(${has('self', 'kinds')})`;

/** The rule for `spec`. An edit may take `names: ['*']` away, because that widens nothing, and a rollback needs it. */
export const namesRule = {
  rule: `${has('self', 'names')} || !(${hadLimitedNames}) && !(${losesKinds})`,
  message: `this edit would widen the policy, because \`match.names\` or \`match.kinds\` is removed, blank or misspelt: ${allLocksAdvice}`,
};

function selects(selector: 'self' | 'oldSelf'): string {
  const isFilled = (part: string): string => `has(${selector}.${part}) && size(${selector}.${part}) > 0`;
  return `${isFilled('matchLabels')} || ${isFilled('matchExpressions')}`;
}

/** The rule for `namespaceSelector`. The API server skips it if the edit removes the whole selector. */
export const selectorRule = {
  rule: `${selects('self')} || !(${selects('oldSelf')})`,
  message: `this edit would widen the policy, because it leaves the selector empty: ${emptySelectorAdvice}`,
};
