/** Compares CEL by its syntax tree, whatever its spaces and brackets. */
import type { ASTNode } from '@marcbachmann/cel-js';
import type { JsonObject } from '../../src/general/json.ts';
import { celEnvironment } from '../../src/inspect/admission/expressions.ts';

/** A chain of `&&` or of `||` is one node with its operands in order, because grouping changes neither its value nor what is evaluated. */
function treeOf(part: unknown): unknown {
  if (Array.isArray(part)) return part.map(treeOf);
  if (typeof part === 'string') return part;
  const node = part as ASTNode;
  if (node.op === 'value') return [node.op, node.input.slice(node.start, node.end)];
  const operandsOf = (each: ASTNode): readonly ASTNode[] =>
    (each.op === '&&' || each.op === '||') && each.op === node.op ? each.args.flatMap(operandsOf) : [each];
  return [node.op, treeOf(node.op === '&&' || node.op === '||' ? operandsOf(node) : node.args)];
}

export function syntaxTreeOf(expression: string): unknown {
  return treeOf(celEnvironment.parse(expression).ast);
}

/** A copy of an admission object in which each expression is replaced by its tree. */
export function withSyntaxTrees(object: JsonObject): JsonObject {
  return JSON.parse(JSON.stringify(object), (key, value: unknown) =>
    typeof value === 'string' && /^(e|messageE|valueE)xpression$/u.test(key) ? syntaxTreeOf(value) : value,
  ) as JsonObject;
}
