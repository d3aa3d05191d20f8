/**
 * The keys of each JSON output and of the read API. They come from the type of the expression that is printed, so the list cannot
 * differ from the code.
 */
import * as ts from 'typescript/ast';
import type { Program } from 'typescript/sync';

import { descendants, ownFiles, type Source } from './source.ts';
import { keysOf } from './type-keys.ts';

/** Each function that prints JSON, as `file function`, with the names of its outputs. A released name must not change. */
const printers: Readonly<Record<string, readonly string[]>> = {
  'commands/certs/status.ts runCertsStatusCommand': ['certs status'],
  'extras/diagnosis/command/diagnose.ts runDiagnoseCommand': ['diagnose'],
  'commands/explain/render.ts renderExplanation': ['explain'],
  'commands/lint/lint.ts runLintCommand': ['lint'],
  'commands/locks/locks-table.ts printAll': ['locks'],
  'commands/locks/locks-table.ts #format': ['locks --watch'],
  'commands/output/object-printers.ts manifestFormatters': ['fence', 'render'],
  'commands/output/rejection-table.ts followPrinter': ['review --follow'],
  'extras/preflight/preflight/preflight.ts runPreflightCommand': ['preflight'],
  'commands/release/release.ts runReleaseCommand': ['release'],
  'extras/preflight/replay/table.ts renderReplayReport': ['replay'],
  'extras/preflight/replay/table.ts formatAsLogLine': ['replay --records'],
  'commands/review/list.ts printList': ['review'],
  'commands/review/may-enforce-answer.ts answerMayEnforce': ['review --may-enforce'],
  'commands/review/show.ts runReviewShowCommand': ['review show'],
  'commands/review/timeline.ts formatTimelineJson': ['review timeline'],
  'commands/status/status.ts runStatusCommand': ['status'],
  'commands/test/report/json.ts jsonReportOf': ['test'],
  'extras/read-api/replica/rejection-stream.ts #write': ['read API, watch'],
};

/** Has the present keys, one on each line, so that a new one shows in a diff. */
export const outputKeysPath = 'test/compatibility/output-keys.txt';

const pages = 'extras/read-api/replica/pages.ts';

/** Lines such as `locks: .locks[].holder`, sorted. @throws if the source prints JSON in a place that `printers` does not name */
export function outputKeys({ program, checker }: Source): readonly string[] {
  const lines = [...printedValues(program), ...readApiValues(program), timelineIncidents(program)].flatMap(
    ([path, node]) => [
      ...(path.endsWith(' ') ? [] : [path]),
      ...keysOf(checker, checker.getTypeAtLocation(node), path),
    ],
  );
  return [...new Set(lines)].sort();
}

/** The beginning of an output's lines, and an expression whose keys follow it. */
type Value = readonly [string, ts.Node];

function printedValues(program: Program): readonly Value[] {
  const calls = ownFiles(program).flatMap(descendants).filter(ts.isCallExpression).filter(printsJson);
  const unknown = calls.map(placeOf).filter((place) => !(place in printers));
  if (unknown.length > 0) {
    throw new Error(`add these JSON outputs to tools/interface/output-keys.ts: ${unknown.join(', ')}`);
  }
  return calls.flatMap((call) =>
    (printers[placeOf(call)] ?? []).map((name): Value => [`${name}: `, call.arguments[0] ?? call]),
  );
}

/** Whether a call formats a report, or a line of JSON in a command or the read API. */
function printsJson(call: ts.CallExpression): boolean {
  const callee = call.expression.getText();
  if (callee === 'formatData' || callee === 'formatStreamItem')
    return call.arguments[1]?.getText() !== "'yaml'";
  if (callee !== 'JSON.stringify' || !/^(?:commands|extras\/(?:read-api|preflight))\//.test(fileOf(call)))
    return false;
  const { parent } = call;
  if (ts.isTemplateSpan(parent)) return parent.literal.text === '\n';
  return ts.isCallExpression(parent) && parent.expression.getText().endsWith('stdout.write');
}

/** A timeline has the whole incidents of the diagnosis, of which its own type knows only a part. */
function timelineIncidents(program: Program): Value {
  const returned = ownFiles(program)
    .filter((file) => fileOf(file) === 'extras/diagnosis/command/timeline-losses.ts')
    .flatMap(descendants)
    .find(ts.isReturnStatement)?.expression;
  if (returned === undefined)
    throw new Error('no incidents are returned: correct tools/interface/output-keys.ts');
  return ['review timeline: .incidents', returned];
}

/** The handler sends every answer as an `object`, so these are taken from where they are built. */
function readApiValues(program: Program): readonly Value[] {
  const literals = ownFiles(program)
    .filter((file) => fileOf(file).startsWith('extras/read-api/replica/'))
    .flatMap(descendants)
    .filter(ts.isObjectLiteralExpression)
    .filter(({ parent }) => ts.isReturnStatement(parent));
  const returnedBy = (place: string): ts.ObjectLiteralExpression => {
    const literal = literals.find((each) => placeOf(each) === place);
    if (literal === undefined)
      throw new Error(`${place} returns no object: correct tools/interface/output-keys.ts`);
    return literal;
  };
  const list = (resource: string, pageOf: string): readonly Value[] =>
    [
      ...returnedBy(`${pages} listPageOf`).properties.filter((each) => !isItems(each)),
      ...returnedBy(`${pages} ${pageOf}`).properties.filter(isItems),
    ].map((each) => [
      `read API, ${resource}: ${ts.isSpreadAssignment(each) ? '' : `.${each.name.getText()}`}`,
      ts.isSpreadAssignment(each) ? each.expression : each,
    ]);
  return [
    // Only a list of rejections has the summary's rows.
    ...list('locks', 'lockPage').filter(([, node]) => !node.getText().includes('{ saved }')),
    ...list('rejections', 'rejectionPage'),
    ['read API, errors: ', returnedBy('extras/read-api/replica/status-error.ts toStatus')],
  ];
}

function isItems(property: ts.ObjectLiteralElementLike): boolean {
  return ts.getNameOfDeclaration(property)?.getText() === 'items';
}

/** The file, and the outermost function, method or constant around a node. */
function placeOf(node: ts.Node): string {
  const outermost = ts.findAncestor(
    node,
    ({ parent }) => ts.isSourceFile(parent) || ts.isClassDeclaration(parent),
  );
  const declaration =
    outermost !== undefined && ts.isVariableStatement(outermost)
      ? outermost.declarationList.declarations[0]
      : outermost;
  return `${fileOf(node)} ${ts.getNameOfDeclaration(declaration as ts.Declaration)?.getText() ?? ''}`;
}

/** The path below `src`. */
function fileOf(node: ts.Node): string {
  return node.getSourceFile().fileName.replace(/^.*\/src\//, '');
}
