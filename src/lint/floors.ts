/** Settings of a LockPolicy that have no effect, because a floor of the cluster is higher. */
import type { Reason } from '../core/reasons.ts';
import type { Path } from '../input/yaml.ts';
import type { Effective, Field } from '../policy/effective.ts';
import type { Policy } from '../policy/policy.ts';
import { describePolicy } from '../policy/policy-ref.ts';
import { resolveSharedLocks, type LintContext } from './example-locks.ts';
import type { Remark } from './finding.ts';

export function* floorRemarks(
  local: Policy,
  floors: readonly Policy[],
  context: LintContext,
): Generator<Remark> {
  for (const floor of floors) {
    const reported = new Set<string>();
    for (const effective of resolveSharedLocks(local, floor, context))
      for (const [path, message] of overruled(local, `floor of ${describePolicy(floor.ref)}`, effective)) {
        if (reported.has(message)) continue;
        reported.add(message);
        yield { rule: 'BelowFloor', path, message, suggestion: 'remove it, or ask for a lower floor' };
      }
  }
}

/** The fields of a policy that `floor` overrules, each with a message. */
function* overruled({ spec }: Policy, floor: string, effective: Effective): Generator<[Path, string]> {
  const { enforcement, rules = [], tolerance } = spec;
  const { settings, sources } = effective;
  const isRaised = (field: Field): boolean => sources.get(field) === floor;

  for (const [index, { reason, enforcement: wanted }] of rules.entries()) {
    const actual = settings.enforcement[reason];
    const message = `\`${wanted}\` for ${reason} does not hold: the ${floor} makes it \`${actual}\``;
    if (isRaised(`rules[${reason}]`) && actual !== wanted) yield [['spec', 'rules', index], message];
  }

  const [first, ...others] = (Object.keys(settings.enforcement) as Reason[]).filter(
    (reason) => isRaised(`rules[${reason}]`) && !rules.some((rule) => rule.reason === reason),
  );
  if (enforcement !== undefined && first !== undefined) {
    const which = others.length === 0 ? first : `${first} and ${others.length} more`;
    yield [['spec', 'enforcement'], `\`${enforcement}\` does not hold for ${which}: the ${floor} is higher`];
  }

  if (tolerance !== undefined && isRaised('tolerance')) {
    const seconds = settings.toleranceMs / 1_000;
    yield [['spec', 'tolerance'], `\`${tolerance}\` does not hold: the ${floor} makes it \`${seconds}s\``];
  }
  if (isRaised('exempt'))
    yield [['spec', 'exempt'], `nobody is exempt by it: the ${floor} does not allow exemptions`];
}
