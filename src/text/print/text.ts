/** Makes untrusted text safe for logs, terminals, CI and HTTP headers. */
import { withoutCallKey } from '../../core/names/call-path.ts';

/**
 * Escapes controls, bidirectional marks and lone surrogates as `\u{hex}`, removes the webhook's key, and cuts the text with an ellipsis.
 * Applying it twice changes nothing more.
 */
export function printable(given: string, maxLength = Infinity): string {
  const text = withoutCallKey(given);
  // Cut first, so that an attacker cannot have a megabyte of control characters escaped only to be dropped.
  const shown = escape(text.length > maxLength ? text.slice(0, maxLength + 2) : text);
  return text.length <= maxLength && shown.length <= maxLength
    ? shown
    : `${shown.slice(0, maxLength - 1).replace(unfinishedCharacter, '')}…`;
}

/** Escapes each line of a text with `printable`. Later lines get the prefix `|`, so that a CI system cannot read them as commands. */
export function printableLines(text: string): string {
  return text
    .split('\n')
    .map((line) => printable(line))
    .join('\n  | ');
}

/**
 * Escapes what a CI system would read as a command: GitHub's `::` at the start of a line, and `##[` and `##vso[` anywhere.
 * SOURCE: https://github.com/actions/runner/blob/main/src/Runner.Common/ActionCommand.cs
 */
export function escapeCiCommands(line: string): string {
  return line.replace(/^(\s*):(?=:)/, '$1\\u{3a}').replaceAll(/(?<=#)#(?=(?:vso)?\[)/g, '\\u{23}');
}

/**
 * The characters to escape. \p{C} does not include the separators U+2028 and U+2029. The joiner U+200D stays between two parts of an emoji,
 * where it hides nothing.
 */
const unreadable =
  /(?!(?<=\p{Extended_Pictographic}[\ufe0f\p{Emoji_Modifier}]?)\u200d\p{Extended_Pictographic})[\p{C}\u2028\u2029]/gu;

/** What a cut can leave of a character: half of a surrogate pair, or a joiner. */
const unfinishedCharacter = /\u200d?\p{Surrogate}$|\u200d$/u;

/** Matches a text that needs no escaping, as nearly all do. This test is ten times as fast as the search. */
const plain = /^[ -~’…]*$/;

function escape(text: string): string {
  return plain.test(text)
    ? text
    : text.replace(unreadable, (character) => `\\u{${character.codePointAt(0)?.toString(16) ?? ''}}`);
}
