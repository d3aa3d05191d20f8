/** Prints admission objects for a reviewer: with indented CEL, and a comment above each condition, variable, validation and audit annotation. */
import { Document, isMap, isScalar, isSeq, Scalar, visit, type YAMLMap } from 'yaml';
import { textAt, type JsonObject } from '../../src/general/json.ts';
import { printCel } from './print-cel.ts';

/**
 * By the name of the webhook or admission policy, and then by that of the condition, variable or audit annotation. A validation has no name, so its key is
 * `validation` and the variables that it reads.
 */
export type Sentences = Readonly<Record<string, Readonly<Record<string, string>>>>;

const lineWidth = 110;
/** What is left of a line for the deepest comments and expressions. */
const width = 100;

/** One YAML document for each object. Throws unless each expression has a sentence of its own, and each sentence an expression. */
export function explained(objects: readonly JsonObject[], sentences: Sentences): readonly string[] {
  const unused = new Map(
    Object.entries(sentences).flatMap(([owner, byKey]) =>
      Object.entries(byKey).map(([key, sentence]) => [`${owner}: ${key}`, sentence]),
    ),
  );
  const texts = objects.map((object) => {
    const document = new Document(object, { aliasDuplicateObjects: false });
    for (const [key, item] of itemsOf(document, textAt(object, 'metadata', 'name'))) {
      const sentence = unused.get(key);
      if (!sentence) throw new Error(`tools/admission/sentences.ts needs a sentence for ${key}`);
      unused.delete(key);
      item.commentBefore = commentOf(sentence);
      for (const field of ['expression', 'messageExpression']) indentCel(item.get(field, true));
    }
    return document.toString({ lineWidth });
  });
  if (unused.size > 0) throw new Error(`no expression has the sentence for ${[...unused.keys()].join(', ')}`);
  return texts;
}

/** Everything that has an expression, with its key. */
function itemsOf(document: Document, objectName: string): readonly (readonly [string, YAMLMap])[] {
  const items: [string, YAMLMap][] = [];
  visit(document, {
    Map(_, item, path) {
      if (!(item.has('expression') || item.has('valueExpression')) || !isSeq(path.at(-1))) return;
      const owner = textAt(path.findLast(isMap)?.toJSON(), 'name') || objectName;
      const {
        key,
        name = key,
        expression = '',
      } = item.toJSON() as Partial<Record<'key' | 'name' | 'expression', string>>;
      const variables = expression.match(/(?<=\bvariables\.)\w+/gu) ?? [];
      items.push([`${owner}: ${name ?? ['validation', ...variables].join(' ')}`, item]);
    },
  });
  return items;
}

function indentCel(scalar: unknown): void {
  if (!isScalar(scalar)) return;
  scalar.value = printCel(String(scalar.value), width);
  scalar.type = Scalar.BLOCK_LITERAL;
}

/** Wraps each line of the text. The items of a list get a hanging indent. */
function commentOf(text: string): string {
  const upToWidth = new RegExp(String.raw`\S.{0,${width - 3}}(?= |$)`, 'gu');
  return text
    .split('\n')
    .map((line) => ` ${line.match(upToWidth)?.join(line.startsWith('- ') ? '\n   ' : '\n ')}`)
    .join('\n');
}
