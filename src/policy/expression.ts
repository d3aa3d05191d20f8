/**
 * Compiles the CEL expressions in policies, which are evaluated on a description of a write to a lock. Compilation checks their types, size
 * and loop nesting, so an accepted expression cannot fail on an absent field. expression-cost.ts limits their run time.
 */
import { Environment, type ASTNode } from '@marcbachmann/cel-js';
import type { CelWrite } from '../core/rules/view.ts';
import { CelCostMeter, celStepsMax } from './expression-cost.ts';
import { matchesPattern } from './pattern.ts';

/** `why` is in lower case. */
type CompiledExpression =
  | { readonly ok: true; readonly holds: (view: CelWrite) => boolean | null }
  | { readonly ok: false; readonly why: string };

/** LIMIT: three times as many as the longest expression that lockwarden ships. */
const nodesMax = 300;
/** LIMIT: two nested loops over lists of 64 items take about 4,000 iterations; three would take 260,000. */
const nestedLoopsMax = 2;

const record = { held: 'bool', holder: 'string', leaseDurationSeconds: 'double', transitions: 'int' };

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

const meter = new CelCostMeter(environment);
/**
 * All expressions for one write share a budget, so that a tenant gains no CPU time by adding policies. Each may use half of what is left,
 * so that a costly one does not make the later ones fail.
 */
const stepsLeft = new WeakMap<CelWrite, number>();

export function compileExpression(expression: string): CompiledExpression {
  try {
    const parsed = environment.parse(expression);
    // First, because type-checking a complex expression is costly too.
    const rejected = rejection(parsed.ast, 0);
    if (rejected !== null) return { ok: false, why: rejected };
    const checked = parsed.check();
    if (!checked.valid) return { ok: false, why: firstLine(checked.error) };
    if (checked.type !== 'bool')
      return { ok: false, why: `it is of type ${checked.type ?? 'unknown'}, not bool` };
    return { ok: true, holds: (view) => evaluate(parsed, view) };
  } catch (error) {
    return { ok: false, why: firstLine(error) };
  }
}

function evaluate(parsed: (context: Record<string, unknown>) => unknown, view: CelWrite): boolean | null {
  const half = (stepsLeft.get(view) ?? 2 * celStepsMax) / 2;
  const budget = { steps: half };
  try {
    const value = meter.within(budget, () =>
      parsed({ ...view, before: typed(view.before), after: typed(view.after) }),
    );
    return typeof value === 'boolean' ? value : null;
  } catch {
    return null;
  } finally {
    stepsLeft.set(view, half + Math.max(0, budget.steps));
  }
}

/** The CEL library treats a JavaScript number as a double. */
function typed(view: CelWrite['before']): object {
  return { ...view, transitions: BigInt(Math.trunc(view.transitions)) };
}

const loops: readonly string[] = ['all', 'exists', 'exists_one', 'map', 'filter'];

/** Why an expression could take too long to evaluate. Null if it is acceptable. */
function rejection(node: ASTNode, loopsAround: number): string | null {
  const name = node.op === 'rcall' || node.op === 'call' ? node.args[0] : '';
  // JavaScript's regular expressions backtrack, so a tenant's could block the process.
  if (name === 'matches') return '`matches` is not offered; use startsWith, endsWith, contains or like';
  const inside = loopsAround + (node.op === 'rcall' && loops.includes(name) ? 1 : 0);
  if (inside > nestedLoopsMax) return `loops are nested deeper than ${nestedLoopsMax}`;
  for (const child of subexpressionsOf(node)) {
    const found = rejection(child, inside);
    if (found !== null) return found;
  }
  return null;
}

export function subexpressionsOf({ args }: ASTNode): readonly ASTNode[] {
  const isNode = (value: unknown): value is ASTNode =>
    typeof value === 'object' && value !== null && 'op' in value;
  return (Array.isArray(args) ? (args as readonly unknown[]).flat(Infinity) : [args]).filter(isNode);
}

/** The other lines show a source excerpt. */
function firstLine(error: unknown): string {
  const message = error instanceof Error ? error.message : 'it cannot be read';
  return message.split('\n')[0]?.trim() ?? message;
}
