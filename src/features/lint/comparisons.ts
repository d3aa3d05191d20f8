/** Lints a policy's CEL expressions for comparisons of a variable with a value that it can never have. */
import { parse, type ASTNode } from '@marcbachmann/cel-js';
import type { Expiry } from '../../core/time/expiry.ts';
import { lockKinds, type LockWrite } from '../../core/lock.ts';
import type { LockWriteKind } from '../../core/transition.ts';
import type { FieldPath } from '../../text/input/yaml.ts';
import { subexpressionsOf } from '../../policy/expression.ts';
import type { Policy } from '../../policy/policy.ts';
import { spellingAdvice, quotedList, type LintRemark } from './finding.ts';

/** The only transitions that a `holderExpression` checks (docs/reference/rules.md, P3). */
const acquisitions: readonly LockWriteKind[] = ['create-held', 'acquire', 'takeover'];
const endings: readonly LockWriteKind[] = ['release', 'shorten', 'strip-timing', 'strip-record', 'delete'];
/** The transitions that `conditions` check. They skip renewals (docs/reference/rules.md, P4). */
const changes: readonly LockWriteKind[] = ['create-free', ...acquisitions, ...endings];

const enumVariables = new Map<string, readonly string[]>([
  ['transition', [...changes, 'renew', 'unchanged', 'unheld'] satisfies LockWriteKind[]],
  ['operation', ['CREATE', 'UPDATE', 'DELETE'] satisfies LockWrite['operation'][]],
  ['lease.state', ['free', 'untimed', 'live', 'expired', 'doubt'] satisfies Expiry['verdict'][]],
  ['lock.kind', lockKinds],
]);

export function* lintComparisons({ spec: { conditions = [], candidates } }: Policy): Generator<LintRemark> {
  for (const [index, { expression }] of conditions.entries())
    yield* remarksOn(expression, changes, ['spec', 'conditions', index, 'expression']);
  if (candidates?.holderExpression !== undefined)
    yield* remarksOn(candidates.holderExpression, acquisitions, ['spec', 'candidates', 'holderExpression']);
}

function* remarksOn(
  expression: string,
  transitions: readonly string[],
  path: FieldPath,
): Generator<LintRemark> {
  for (const [left, { op, args: text }] of comparedPairs(parse(expression).ast)) {
    const variable = variableNameOf(left) ?? '';
    if (op !== 'value' || typeof text !== 'string') continue;
    if (variable === 'requester.serviceAccount' && text !== '' && !text.includes('/'))
      yield {
        rule: 'ImpossibleComparison',
        path,
        message: `\`${variable}\` is never \`${text}\``,
        suggestion: 'write it as `NAMESPACE/NAME`',
      };
    const values = enumVariables.get(variable);
    if (values === undefined) continue;
    const possible = variable === 'transition' ? transitions : values;
    if (possible.includes(text)) continue;
    yield {
      rule: 'ImpossibleComparison',
      path,
      message: `\`${variable}\` is never \`${text}\`${values.includes(text) ? ' where this expression is asked' : ''}`,
      suggestion: spellingAdvice(text, possible) ?? `it is one of ${quotedList(possible)}`,
    };
  }
}

/** The operands of `==` and `!=` in both orders, and those of `in` with each element of its list. */
function* comparedPairs(node: ASTNode): Generator<readonly [ASTNode, ASTNode]> {
  if (node.op === '==' || node.op === '!=') {
    yield node.args;
    yield [node.args[1], node.args[0]];
  }
  if (node.op === 'in' && node.args[1].op === 'list')
    for (const element of node.args[1].args) yield [node.args[0], element];
  for (const child of subexpressionsOf(node)) yield* comparedPairs(child);
}

/** A dotted name, such as `lease.state`. Null if the node is no variable. */
export function variableNameOf(node: ASTNode): string | null {
  if (node.op === 'id') return node.args;
  if (node.op !== '.') return null;
  const [object, field] = node.args;
  const parent = variableNameOf(object);
  return parent === null ? null : `${parent}.${field}`;
}
