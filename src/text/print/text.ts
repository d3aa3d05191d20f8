/** Makes untrusted text safe for logs, terminals, CI and HTTP headers. */

/**
 * Makes untrusted text safe to print. It escapes unprintable characters (controls, escapes, bidirectional marks, lone surrogates) as
 * `\u{hex}`, and cuts the text to `maxLength` characters with an ellipsis. Applying it twice changes nothing more.
 */
export function printable(text: string, maxLength = Infinity): string {
  // The text is cut first, so that an attacker cannot have a megabyte of control characters escaped only to be dropped.
  const shown = escape(text.length > maxLength ? text.slice(0, maxLength) : text);
  return text.length <= maxLength && shown.length <= maxLength
    ? shown
    : `${shown.slice(0, maxLength - 1).toWellFormed()}…`;
}

/** Makes a text of several lines safe to print. Later lines get the prefix `|`, so that a CI system cannot read them as commands. */
export function printableLines(text: string): string {
  return text
    .split('\n')
    .map((line) => printable(line))
    .join('\n  | ');
}

/**
 * Escapes the sequences that CI systems would run as workflow commands in a line of output: GitHub's `::` at the start, and `##[` and
 * `##vso[` anywhere.
 * SOURCE: https://github.com/actions/runner/blob/main/src/Runner.Common/ActionCommand.cs
 */
export function escapeCiWorkflowCommands(line: string): string {
  return line.replace(/^(\s*):(?=:)/, '$1\\u{3a}').replaceAll(/(?<=#)#(?=(?:vso)?\[)/g, '\\u{23}');
}

/** The separators U+2028 and U+2029 are escaped too, but the Unicode class \p{C} does not include them. */
const unreadable = /[\p{C}\u2028\u2029]/gu;

/** Matches text that needs no escaping, as nearly all does. This test is ten times as fast as a search for unprintable characters. */
const plain = /^[ -~’…]*$/;

function escape(text: string): string {
  return plain.test(text)
    ? text
    : text.replace(unreadable, (character) => `\\u{${character.codePointAt(0)?.toString(16) ?? ''}}`);
}
