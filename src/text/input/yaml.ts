/** Parses YAML (and thus JSON) with source positions, so that errors have line numbers. */
import { isAlias, isMap, isNode, isScalar, isSeq, LineCounter } from 'yaml';
import type { Document } from 'yaml';
import { messageOf } from '../../runtime/errors.ts';
import { findSpaceErrors } from './odd-spaces.ts';
import { LimitedYamlParser, requireFewTokens, yamlFaultsMax } from './yaml-limits.ts';
import { YamlConverter, type YamlDialect } from './yaml-values.ts';

/** A position in a file. Both numbers start at 1. */
export interface LineAndColumn {
  readonly line: number;
  readonly column: number;
}

/** An error at a position in a file. The message begins in lower case, because it is printed after the position. */
export interface YamlFault extends LineAndColumn {
  readonly message: string;
}

export type FieldPath = readonly PropertyKey[];

/** An error in a field. The message begins in lower case, because it is printed after the field's position. */
export interface FieldFault {
  readonly path: FieldPath;
  readonly message: string;
}

export interface YamlDocument {
  readonly value: unknown;
  /** The position of a key or list item. For a missing field, that of the nearest existing parent. */
  readonly placeOf: (path: FieldPath) => LineAndColumn;
}

type YamlFile = { readonly documents: readonly YamlDocument[] } | { readonly faults: readonly YamlFault[] };

/** Parses the documents in a text, or returns its errors. It skips empty documents, and never throws. */
export function readYaml(text: string, dialect: YamlDialect = 'yaml-1.2'): YamlFile {
  try {
    requireFewTokens(text);
    return parseFile(text, dialect);
  } catch (error) {
    return { faults: [{ line: 1, column: 1, message: firstLineUncapitalised(messageOf(error)) }] };
  }
}

/** @throws Error if the file is over a limit */
function parseFile(text: string, dialect: YamlDialect): YamlFile {
  const lines = new LineCounter();
  lines.lineStarts = [0, ...Array.from(text.matchAll(/\n/g), ({ index }) => index + 1)];
  const faults: YamlFault[] = [];
  const documents: YamlDocument[] = [];
  const parser = new LimitedYamlParser();
  const values = new YamlConverter(dialect);
  for (const { start, part } of partsOf(text)) {
    const place = (offset: number): LineAndColumn => placeAt(lines, start + offset);
    const parsed = parser.parse(part);
    const spaces = findSpaceErrors(part, parsed);
    for (const [offset, message] of spaces) faults.push({ ...place(offset), message });
    // After invalid whitespace, the parser's own errors only mislead.
    if (spaces.length > 0) continue;
    for (const document of parsed) {
      for (const { pos, message } of document.errors)
        faults.push({ ...place(pos[0]), message: firstLineUncapitalised(message) });
      const { value, errors } = values.convert(document.contents);
      for (const [node, message] of errors) faults.push({ ...place(offsetOf(node)), message });
      if (value !== null)
        documents.push({ value, placeOf: (path) => place(offsetAt(document, path, values)) });
    }
  }
  if (faults.length === 0) return { documents };
  const fence = text.search(/^(?:```|~~~)/m);
  return {
    faults:
      fence === -1 ? faults.slice(0, yamlFaultsMax) : [{ ...placeAt(lines, fence), message: markdownFence }],
  };
}

const markdownFence = 'this line marks a code block in Markdown; keep only the YAML between such lines';

/** Splits concatenated JSON documents, as `jq` and `kubectl` write them. Any other text is a single part. */
function partsOf(text: string): readonly { readonly start: number; readonly part: string }[] {
  const starts = [0];
  if (/^\s*\{/.test(text)) {
    for (const { 0: found, index } of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|\}\s*(?=\{)/g))
      if (found.startsWith('}')) starts.push(index + found.length);
  }
  return starts.map((start, index) => ({ start, part: text.slice(start, starts[index + 1]) }));
}

function offsetAt(document: Document, path: FieldPath, { targets }: YamlConverter): number {
  let node: unknown = document.contents;
  let offset = offsetOf(node);
  for (const step of path) {
    const child = childOf(isAlias(node) ? targets.get(node) : node, step);
    if (child === undefined) break;
    offset = offsetOf(child.key);
    node = child.value;
  }
  return offset;
}

/** The child of a map or list at one step of a path. A list item is both key and value. */
function childOf(node: unknown, step: PropertyKey): { key: unknown; value: unknown } | undefined {
  if (isMap(node)) return node.items.find(({ key }) => isScalar(key) && String(key.value) === String(step));
  const item = isSeq(node) && typeof step === 'number' ? node.items[step] : undefined;
  return item === undefined ? undefined : { key: item, value: item };
}

function offsetOf(node: unknown): number {
  return isNode(node) ? (node.range?.[0] ?? 0) : 0;
}

function placeAt(lineCounter: LineCounter, offset: number): LineAndColumn {
  const { line, col } = lineCounter.linePos(offset);
  return { line: Math.max(1, line), column: Math.max(1, col) };
}

export function firstLineUncapitalised(message: string): string {
  const first = message.split('\n')[0] ?? message;
  return `${first.charAt(0).toLowerCase()}${first.slice(1)}`;
}
