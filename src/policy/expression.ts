/**
 * Compiles the CEL expressions in policies, which are evaluated on a description of a write to a lock. Compilation checks their types, size
 * and loop nesting, so an accepted expression cannot fail on an absent field. expression-cost.ts limits their run time.
 */
import { Environment, type ASTNode } from '@marcbachmann/cel-js';
import { truncateText } from '../core/message.ts';
import type { CelWrite } from '../core/rules/view.ts';
import type { CompiledPolicyCondition } from '../core/settings.ts';
import { CelCostMeter, celStepsMax } from './expression-cost.ts';
import { allowMixedNumbers } from './expression-numbers.ts';
import { matchesPattern } from './pattern.ts';

type Holds = CompiledPolicyCondition['holds'];

/** A compiled expression with the variables that it reads, or the reason why it is invalid, in lower case. */
type CompiledExpression =
  | { readonly ok: true; readonly holds: Holds; readonly reads: readonly string[] }
  | { readonly ok: false; readonly why: string };

/**
 * The most syntax nodes in one expression.
 * LIMIT: three times as many as the longest expression that lockwarden ships.
 */
const nodesMax = 300;
/** LIMIT: two nested loops over lists of 64 items take about 4,000 iterations; three would take 260,000. */
const nestedLoopsMax = 2;
/** LIMIT: the error may quote a long value, and a warning should stay short. */
const failureLengthMax = 100;

type DurationType = 'double' | 'int';

interface Dialect {
  readonly environment: Environment;
  readonly meter: CelCostMeter;
  readonly durationType: DurationType;
}

function createDialect(durationType: DurationType): Dialect {
  const record = { held: 'bool', holder: 'string', leaseDurationSeconds: durationType, transitions: 'int' };
  const environment = new Environment({
    unlistedVariablesAreDyn: false,
    limits: {
      maxAstNodes: nodesMax,
      maxDepth: 32,
      maxListElements: 64,
      maxMapEntries: 64,
      maxCallArguments: 8,
    },
  })
    .registerVariable('operation', 'string')
    .registerVariable('transition', 'string')
    .registerVariable({ name: 'lock', schema: { kind: 'string', namespace: 'string', name: 'string' } })
    .registerVariable({ name: 'before', schema: record })
    .registerVariable({ name: 'after', schema: record })
    .registerVariable({
      name: 'lease',
      schema: { state: 'string', elapsedSeconds: 'double', remainingSeconds: 'double' },
    })
    .registerVariable({
      name: 'requester',
      schema: { username: 'string', groups: 'list<string>', serviceAccount: 'string', pod: 'string' },
    })
    .registerFunction('like(string, string): bool', (text: string, pattern: string) =>
      matchesPattern(pattern, text),
    );
  if (durationType === 'int') allowMixedNumbers(environment);
  return { environment, meter: new CelCostMeter(environment), durationType };
}

const dialects: Partial<Record<DurationType, Dialect>> = {};

/**
 * The evaluation steps that are left for each write. All its expressions share a budget, so that a tenant gains no CPU time by adding
 * policies. Each may use half of what is left, so that a costly one does not make the later ones fail.
 */
const stepsLeft = new WeakMap<CelWrite, number>();

/**
 * Compiles a policy's CEL expression. A Lease's duration is an `int` in Kubernetes, but that of an annotation can have a fraction. So
 * `leaseDurationSeconds` is a `double` if the expression allows that, and otherwise an `int`.
 */
export function compileExpression(expression: string): CompiledExpression {
  const exact = compileWith('double', expression);
  return exact.ok ? exact : compileWith('int', expression);
}

function compileWith(durationType: DurationType, expression: string): CompiledExpression {
  dialects[durationType] ??= createDialect(durationType);
  const dialect = dialects[durationType];
  try {
    const parsed = dialect.environment.parse(expression);
    // First, because type-checking a complex expression is costly too.
    const why = whyTooSlow(parsed.ast, 0);
    if (why !== null) return { ok: false, why };
    const reads = [...new Set(variablesIn(parsed.ast))];
    const checked = parsed.check();
    if (!checked.valid) return { ok: false, why: firstLine(checked.error) };
    if (checked.type !== 'bool')
      return { ok: false, why: `it is of type ${checked.type ?? 'unknown'}, not bool` };
    return { ok: true, holds: evaluatorOf(parsed, dialect), reads };
  } catch (error) {
    return { ok: false, why: firstLine(error) };
  }
}

function evaluatorOf(
  parsed: (context: Record<string, unknown>) => unknown,
  { meter, durationType }: Dialect,
): Holds {
  return (view, onFailure) => {
    const half = (stepsLeft.get(view) ?? 2 * celStepsMax) / 2;
    const budget = { steps: half };
    try {
      const value = meter.within(budget, () =>
        parsed({ ...view, before: toCel(view.before, durationType), after: toCel(view.after, durationType) }),
      );
      return typeof value === 'boolean' ? value : null;
    } catch (error) {
      onFailure?.(truncateText(firstLine(error), failureLengthMax));
      return null;
    } finally {
      stepsLeft.set(view, half + Math.max(0, budget.steps));
    }
  };
}

/**
 * Converts a record's numbers to their CEL types, because the library treats a JavaScript number as a double. As an `int`, a duration is
 * rounded up, so that a fraction cannot slip under a maximum.
 */
function toCel(view: CelWrite['before'], durationType: DurationType): object {
  const seconds = view.leaseDurationSeconds;
  return {
    ...view,
    leaseDurationSeconds: durationType === 'int' ? BigInt(Math.ceil(seconds)) : seconds,
    transitions: BigInt(Math.trunc(view.transitions)),
  };
}

const loops: readonly string[] = ['all', 'exists', 'exists_one', 'map', 'filter'];

/** Why an expression could take too long to evaluate. Null if it is acceptable. */
function whyTooSlow(node: ASTNode, loopsAround: number): string | null {
  const name = node.op === 'rcall' || node.op === 'call' ? node.args[0] : '';
  // JavaScript's regular expressions backtrack, so a tenant's could block the process.
  if (name === 'matches') return '`matches` is not offered; use startsWith, endsWith, contains or like';
  const isLoop = node.op === 'rcall' && loops.includes(name);
  const inside = isLoop ? loopsAround + 1 : loopsAround;
  if (inside > nestedLoopsMax) return `loops are nested deeper than ${nestedLoopsMax}`;
  for (const child of subexpressionsOf(node)) {
    const found = whyTooSlow(child, inside);
    if (found !== null) return found;
  }
  return null;
}

const variables: Record<keyof CelWrite, true> = {
  operation: true,
  transition: true,
  lock: true,
  before: true,
  after: true,
  lease: true,
  requester: true,
};

/** The variables that an expression reads, such as `after.holder`. A local name that hides a variable counts as that variable. */
function variablesIn(node: ASTNode): readonly string[] {
  if (node.op === 'id') return Object.hasOwn(variables, node.args) ? [node.args] : [];
  const inner = subexpressionsOf(node).flatMap(variablesIn);
  return node.op === '.' && node.args[0].op === 'id' ? inner.map((name) => `${name}.${node.args[1]}`) : inner;
}

export function subexpressionsOf({ args }: ASTNode): readonly ASTNode[] {
  const isNode = (value: unknown): value is ASTNode =>
    typeof value === 'object' && value !== null && 'op' in value;
  return (Array.isArray(args) ? (args as readonly unknown[]).flat(Infinity) : [args]).filter(isNode);
}

/** The first line of a CEL error. The other lines show a source excerpt. */
function firstLine(error: unknown): string {
  const message = error instanceof Error ? error.message : 'it cannot be read';
  return message.split('\n')[0]?.trim() ?? message;
}
