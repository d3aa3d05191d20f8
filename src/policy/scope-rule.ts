/**
 * The CRD's rule that a ClusterLockPolicy says where it applies. The API server evaluates it, so it holds with every tool and without a
 * replica.
 *
 * An edit needs no scope if the policy has covered all namespaces, and keeps its exclusions. So a stored policy without a scope can be edited,
 * and a rollback can take `namespaces: ['*']` away again.
 * SOURCE: https://kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions/#field-optional-oldself
 */

/** What to write in a ClusterLockPolicy without a scope. */
export const scopeAdvice =
  "list the namespaces in `spec.match.namespaces`, or give a `namespaceSelector` that is not empty; for the whole cluster, write `namespaces: ['*']` under `match`";

const problem = 'a ClusterLockPolicy must say where it applies';

const old = 'oldSelf.value()';

/** Whether a field of `match` has a value. In Kubernetes 1.30, `has` is true for a blank field of an optional `oldSelf`. */
function has(spec: string, ...path: readonly string[]): string {
  const steps = [spec, 'match', ...path];
  const fields = steps.slice(1).map((_, index) => steps.slice(0, index + 2).join('.'));
  return fields
    .map((field) => `has(${field})${spec === old ? ` && dyn(${field}) != null` : ''}`)
    .join(' && ');
}

function hasSelector(spec: string): string {
  const isFilled = (part: string): string =>
    `${has(spec, 'namespaceSelector', part)} && size(${spec}.match.namespaceSelector.${part}) > 0`;
  return `${isFilled('matchLabels')} || ${isFilled('matchExpressions')}`;
}

const hasScope = `${has('self', 'namespaces')} || ${hasSelector('self')}`;
/** LIMIT: the API server knows no size for the lists of an optional `oldSelf`, so a search in one would exceed its estimated cost. */
const hadAll = `size(${old}.match.namespaces) == 1 && ${old}.match.namespaces[0] == '*'`;
const hadLimit = `${has(old, 'namespaces')} && !(${hadAll}) || ${hasSelector(old)}`;
const losesExclusions = `${has(old, 'excludeNamespaces')} && !(${has('self', 'excludeNamespaces')})`;

/** Whether an object has more fields than it has known ones with a value. CEL can count the others, but cannot read their names. */
function hasSlip(object: string, fields: readonly string[]): string {
  const given = fields.map((field) => `has(${object}.${field})`);
  return `size(dyn(${object})) > size([${given.join(', ')}].filter(each, each))`;
}

function messageAboutSlipIn(place: string, example: string): string {
  const slip = `\`${place}\` has a misspelt or blank field, such as ${example}, which \`lockwarden lint\` names`;
  return JSON.stringify(`${problem}, and ${slip}: ${scopeAdvice}`);
}

/** Builds the rule for `spec`, given the names of its fields and of those of `match`. */
export function scopeRule(specFields: readonly string[], matchFields: readonly string[]): object {
  const message = `${problem}, and \`metadata.namespace\` does not count, nor does a key that lacks the space after its colon: ${scopeAdvice}`;
  const inMatch = messageAboutSlipIn('spec.match', '`namespace` for `namespaces`');
  const inSpec = messageAboutSlipIn('spec', '`namespaces` outside `match`');
  return {
    rule: `${hasScope} || oldSelf.hasValue() && !(${hadLimit}) && !(${losesExclusions})`,
    optionalOldSelf: true,
    message,
    messageExpression: [
      `has(self.match) && ${hasSlip('self.match', matchFields)} ? ${inMatch}`,
      `${hasSlip('self', specFields)} ? ${inSpec}`,
      JSON.stringify(message),
    ].join(' : '),
  };
}
