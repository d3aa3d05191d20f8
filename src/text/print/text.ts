/** Makes untrusted text safe for logs, terminals, CI and HTTP headers. */

/**
 * Makes untrusted text safe to print. It escapes unprintable characters (controls, escapes, bidirectional marks, lone surrogates) as
 * `\u{hex}`, and cuts the text to `maxLength` characters with an ellipsis. Applying it twice changes nothing more.
 */
export function printable(text: string, maxLength = Infinity): string {
  // The text is cut before it is escaped, so that an attacker cannot cause a megabyte of control characters to be escaped only to be
  // dropped.
  const shown = escape(text.length > maxLength ? text.slice(0, maxLength) : text);
  return text.length <= maxLength && shown.length <= maxLength
    ? shown
    : `${shown.slice(0, maxLength - 1).toWellFormed()}…`;
}

/**
 * Escapes the unprintable characters in a text of several lines, such as an error with a log excerpt. Each line after the first gets the
 * prefix `|`, so that a CI system cannot read it as a workflow command.
 */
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
export function withoutCiCommands(line: string): string {
  return line.replace(/^(\s*):(?=:)/, '$1\\u{3a}').replaceAll(/(?<=#)#(?=(?:vso)?\[)/g, '\\u{23}');
}

/**
 * Matches the characters that are escaped before printing. The line and paragraph separators U+2028 and U+2029 are listed separately,
 * because the Unicode class \p{C} does not include them.
 */
const unreadable = /[\p{C}\u2028\u2029]/gu;

/**
 * Matches text that needs no escaping, which is nearly all text, including lockwarden's own messages. This test is ten times as fast as
 * searching for unprintable Unicode characters.
 */
const plain = /^[ -~’…]*$/;

function escape(text: string): string {
  return plain.test(text)
    ? text
    : text.replace(unreadable, (character) => `\\u{${character.codePointAt(0)?.toString(16) ?? ''}}`);
}
