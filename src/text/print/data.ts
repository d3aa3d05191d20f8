/**
 * Formats the JSON and YAML output of commands. Terminal control characters in the data are escaped in the format's own syntax, so they
 * cannot affect a terminal, and parsers still get the same data.
 */
import { Document, visit } from 'yaml';
import { parseYamlScalarLikeKubectl } from '../input/kubectl-scalars.ts';

export type DataFormat = 'json' | 'yaml';

export function formatAsJsonOrYaml(data: unknown, format: DataFormat): string {
  return format === 'json' ? `${json(data, 2)}\n` : formatAsYaml(data);
}

/** Formats one item of streamed output, as with `--watch`: as a line of JSON, or as a YAML document that starts with `---`. */
export function formatJsonOrYamlStreamItem(data: unknown, format: DataFormat): string {
  return format === 'json' ? `${json(data)}\n` : `---\n${formatAsYaml(data)}`;
}

/** Matches the invisible characters that must be escaped in JSON and YAML output. The formats themselves use line feeds and tabs. */
const unreadable = /[^\P{C}\n\t]|[\u2028\u2029]/gu;

function json(data: unknown, indent = 0): string {
  const unitsOf = (character: string): readonly string[] =>
    character.split('').map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
  return JSON.stringify(data, null, indent).replace(unreadable, (character) => unitsOf(character).join(''));
}

/**
 * Whether a string must be double-quoted in YAML output. Unprintable characters need it, because only double quotes allow escapes. So do
 * strings that kubectl would misread as YAML 1.1, in which `yes` and `1_000` are not text, `<<` merges maps, and a block cannot start with
 * a tab.
 */
function needsQuotes(text: string): boolean {
  return (
    text.search(unreadable) >= 0 ||
    parseYamlScalarLikeKubectl(text) !== text ||
    /^<<$|^\s|\t|^0b[-+]/.test(text)
  );
}

/** All commands format their YAML with this function, which makes sure that kubectl reads the same values back. */
export function formatAsYaml(data: unknown, { lineWidth = 0, aliasDuplicateObjects = true } = {}): string {
  const document = new Document(data, { aliasDuplicateObjects });
  visit(document, {
    Scalar: (_, scalar) => {
      if (typeof scalar.value === 'string' && needsQuotes(scalar.value)) scalar.type = 'QUOTE_DOUBLE';
    },
  });
  const hex = (character: string): string => (character.codePointAt(0) ?? 0).toString(16).padStart(8, '0');
  return document.toString({ lineWidth }).replace(unreadable, (character) => `\\U${hex(character)}`);
}
