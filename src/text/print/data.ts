/** Prints JSON and YAML. Terminal control characters are escaped in the format's own syntax, so parsers get the same data. */
import { Document, visit } from 'yaml';
import { parseYamlScalarLikeKubectl } from '../input/kubectl-scalars.ts';

export type DataFormat = 'json' | 'yaml';

/** Formats one object, with a final newline. */
export function formatAsJsonOrYaml(data: unknown, format: DataFormat): string {
  return format === 'json' ? `${json(data, 2)}\n` : printYaml(data);
}

/** Formats one object of a stream: as a line of JSON, or as a YAML document. */
export function formatJsonOrYamlStreamItem(data: unknown, format: DataFormat): string {
  return format === 'json' ? `${json(data)}\n` : `---\n${printYaml(data)}`;
}

/** The characters that `printable` escapes, except line feeds and tabs, which the formats themselves use. */
const unreadable = /[^\P{C}\n\t]|[\u2028\u2029]/gu;

function json(data: unknown, indent = 0): string {
  const unitsOf = (character: string): readonly string[] =>
    character.split('').map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
  return JSON.stringify(data, null, indent).replace(unreadable, (character) => unitsOf(character).join(''));
}

/**
 * Whether a YAML string needs double quotes. Only they can hold escapes. Also, kubectl reads YAML 1.1, in which `yes`
 * and `1_000` are not text, `<<` merges maps, and a block cannot start with a tab.
 */
function needsQuotes(text: string): boolean {
  return (
    text.search(unreadable) >= 0 ||
    parseYamlScalarLikeKubectl(text) !== text ||
    /^<<$|^\s|\t|^0b[-+]/.test(text)
  );
}

/** One YAML document, with a final newline. All YAML is printed here, so that kubectl reads it back unchanged. */
export function printYaml(data: unknown, { lineWidth = 0, aliasDuplicateObjects = true } = {}): string {
  const document = new Document(data, { aliasDuplicateObjects });
  visit(document, {
    Scalar: (_, scalar) => {
      if (typeof scalar.value === 'string' && needsQuotes(scalar.value)) scalar.type = 'QUOTE_DOUBLE';
    },
  });
  const hex = (character: string): string => (character.codePointAt(0) ?? 0).toString(16).padStart(8, '0');
  return document.toString({ lineWidth }).replace(unreadable, (character) => `\\U${hex(character)}`);
}
