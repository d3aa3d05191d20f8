/** One declaration declares one thing. In `const [a, b] = [x, y]`, the reader must match names and values by their position. */
import * as ts from 'typescript/ast';
import { API } from 'typescript/sync';
import { afterAll, expect, it } from 'vitest';
import { files, read } from './tree.ts';

const compiler = new API();
afterAll(() => compiler.close());

/** The expression without its parentheses, `as` and `satisfies`. */
function unwrapped(node: ts.Expression): ts.Expression {
  const isWrapper =
    ts.isParenthesizedExpression(node) || ts.isAsExpression(node) || ts.isSatisfiesExpression(node);
  return isWrapper ? unwrapped(node.expression) : node;
}

/** With a spread, the positions are known only at run time, so the declaration cannot be split. */
function joinsValues(node: ts.Node): boolean {
  if (!ts.isVariableDeclaration(node) || node.initializer === undefined) return false;
  if (!ts.isArrayBindingPattern(node.name)) return false;
  const value = unwrapped(node.initializer);
  return ts.isArrayLiteralExpression(value) && !value.elements.some(ts.isSpreadElement);
}

/** The numbers of the lines on which such a declaration begins. */
function joiningLines(text: string): number[] {
  const source = compiler.createSourceFile('source.ts', text).sourceFile;
  const lines: number[] = [];
  const visit = (node: ts.Node): void => {
    if (joinsValues(node)) lines.push(source.getLineAndCharacterOfPosition(node.getStart(source)).line + 1);
    node.forEachChild(visit);
  };
  visit(source);
  return lines;
}

it('no declaration in src only joins separate values in a tuple', () => {
  const places = files('src/**/*.{ts,js}').flatMap((path) =>
    joiningLines(read(path)).map((line) => `${path}:${line}`),
  );
  expect(places).toEqual([]);
});

it.each([
  'const [a, b] = [x, y];',
  'let [a, b]: [number, string] = [\n  0,\n  f(),\n];',
  'export const [a, b] = [x, y] as const;',
  'const [a, b] = ([x, y] satisfies Pair);',
  'function f() { for (let [i, j] = [0, 0]; ; ) g(i, j); }',
])('finds %j', (text) => expect(joiningLines(`\n${text}`)).toEqual([2]));

it.each([
  'const [a, b] = await Promise.all([x, y]);',
  "const [a, b] = text.split('/');",
  'const [low, high] = x < y ? [x, y] : [y, x];',
  'const [first] = [...set];',
  'const pair = [x, y];',
  '[a, b] = [b, a];',
  'for (const [a, b] of [[x, y]]) f(a, b);',
])('allows %j', (text) => expect(joiningLines(text)).toEqual([]));
