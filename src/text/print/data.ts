/**
 * Formats the JSON and YAML output of commands. Control characters are escaped in the format's own syntax, so they cannot affect a
 * terminal, and parsers still get the same data.
 */
import { Document, visit } from 'yaml';
import { parseKubectlScalar } from '../input/kubectl-scalars.ts';

export type DataFormat = 'json' | 'yaml';

export function formatData(data: unknown, format: DataFormat): string {
  return format === 'json' ? `${json(data, 2)}\n` : formatAsYaml(data);
}

/** Formats one item of streamed output, as with `--watch`. */
export function formatStreamItem(data: unknown, format: DataFormat): string {
  return format === 'json' ? `${json(data)}\n` : `---\n${formatAsYaml(data)}`;
}

/** The invisible characters to escape. The formats themselves use line feeds and tabs. */
const unreadable = /[^\P{C}\n\t]|[\u2028\u2029]/gu;

function json(data: unknown, indent = 0): string {
  const unitsOf = (character: string): readonly string[] =>
    character.split('').map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
  return JSON.stringify(data, null, indent).replace(unreadable, (character) => unitsOf(character).join(''));
}

/**
 * Whether a string needs double quotes in YAML. Only those allow escapes. They are also needed where kubectl would misread a string as YAML
 * 1.1, in which `yes` and `1_000` are not text, `<<` merges maps, and a block cannot start with a tab.
 */
function needsQuotes(text: string): boolean {
  return (
    text.search(unreadable) >= 0 || parseKubectlScalar(text) !== text || /^<<$|^\s|\t|^0b[-+]/.test(text)
  );
}

/** Formats data as YAML from which kubectl reads the same values back. */
export function formatAsYaml(data: unknown, { lineWidth = 0, aliasDuplicateObjects = true } = {}): string {
  const document = new Document(data, { aliasDuplicateObjects });
  visit(document, {
    Scalar: (_, scalar) => {
      if (typeof scalar.value === 'string' && needsQuotes(scalar.value)) scalar.type = 'QUOTE_DOUBLE';
    },
  });
  const hex = (character: string): string => (character.codePointAt(0) ?? 0).toString(16).padStart(8, '0');
  // Over several lines, the library would turn a quoted line of one space into a backslash.
  const text = document.toString({ lineWidth, doubleQuotedMinMultiLineLength: Infinity });
  return text.replace(unreadable, (character) => `\\U${hex(character)}`);
}
