/** An advised command is a step of src/text/print/advice.ts. As plain text it would lack `--context`, and reach another cluster. */
import * as ts from 'typescript/ast';
import { API } from 'typescript/sync';
import { afterAll, expect, it } from 'vitest';
import { commandNames } from '../../../src/text/print/advice.ts';
import { files, read } from './tree.ts';

const compiler = new API();
afterAll(() => compiler.close());

const ofLockwarden = commandNames.filter((name) => name.startsWith('lockwarden '));
/** Whatever may be a command. `X` stands for a value of a template. */
const command = new RegExp(
  String.raw`(?<![\w/.=-])(?:(?:kubectl|helm)\s+[a-zX-]\S*|(?:${ofLockwarden.join('|')})\b(?! --help))`,
);

/** Help texts show commands in general. */
const isHelp = (path: string): boolean => /(?:flags|commands\/program|cli\/command)\.ts$/.test(path);

/** The files that may have commands as plain text, with the number of such texts. */
const plainTexts = {
  // The answers of the webhook and of admission policies, a replica's log and metrics, and the comments of policies.
  'src/core/advice.ts': 1,
  'src/extras/fences/expressions.ts': 1,
  'src/features/stand-in/policies.ts': 2,
  'src/features/lockouts/replica/reporter.ts': 1,
  'src/webhook/metrics/metrics.ts': 1,
  'src/inspect/locks/one-pod-policy.ts': 1,
  'src/inspect/locks/proposal.ts': 1,
  // The demo exports its KUBECONFIG.
  'src/extras/demo/scenario.ts': 2,
  'src/extras/demo/start.ts': 1,
  // Commands that only read a file.
  'src/commands/test/unrendered.ts': 1,
  'src/policy/scope-rule.ts': 1,
  'src/text/input/looks-like.ts': 4,
  // What somebody has run, and pages for strangers, who must not learn the flags.
  'src/commands/review/story.ts': 1,
  'src/extras/live-page/server.ts': 2,
};

function isStep(node: ts.Node): boolean {
  if (ts.isTaggedTemplateExpression(node)) return ['shellStep', 'inlineStep'].includes(node.tag.getText());
  return ts.isCallExpression(node) && node.expression.getText() === 'formatStep';
}

function textOf(node: ts.Node): string {
  if (ts.isStringLiteralLikeNode(node)) return node.text;
  if (!ts.isTemplateExpression(node)) return '';
  return [node.head, ...node.templateSpans.map(({ literal }) => literal)].map(({ text }) => text).join('X');
}

function nodesIn(node: ts.Node, nodes: ts.Node[] = []): readonly ts.Node[] {
  nodes.push(node);
  node.forEachChild((child) => void nodesIn(child, nodes));
  return nodes;
}

const nodesOf = (path: string, source = read(path)): readonly ts.Node[] =>
  nodesIn(compiler.createSourceFile(path, source).sourceFile);

const isPlainCommand = (node: ts.Node): boolean => command.test(textOf(node)) && !isStep(node.parent);

const sources = files('src/**/*.ts').filter(
  (path) => !isHelp(path) && (command.test(read(path)) || /kubectl|Step|reinstallAdvice/.test(read(path))),
);
const parsed = sources.map((path) => [path, nodesOf(path)] as const);

it.each([
  ["'Run `lockwarden status`.'", true],
  ['`Look: kubectl ${verb} pods`', true],
  ['`Run ${inlineStep`lockwarden status`}.`', false],
])('%s has a command as plain text: %s', (source, expected) =>
  expect(nodesOf('a.ts', source).some(isPlainCommand)).toBe(expected),
);

it('no command is plain text, unless it cannot know a context or needs none', () => {
  const counts = parsed.map(([path, nodes]) => [path, nodes.filter(isPlainCommand).length] as const);
  expect(Object.fromEntries(counts.filter(([, count]) => count > 0))).toEqual(plainTexts);
});

it('no step is formatted while its module loads, when the flags are not yet known', () => {
  const formats = (node: ts.Node): boolean =>
    isStep(node) || (ts.isCallExpression(node) && node.expression.getText() === 'reinstallAdvice');
  const early = parsed.flatMap(([path, nodes]) =>
    nodes
      .filter((node) => formats(node) && ts.findAncestor(node, ts.isFunctionLike) === undefined)
      .map((node) => `${path}: ${node.getText()}`),
  );
  expect(early).toEqual([]);
});
