/** Matches a word that needs no quotes. At the start of a word, `-` is a flag, zsh expands `=name`, and fish expands `%self`. */
const plainWord = /^(?![-=%])[\w./@:%+=,-]+$/;

/**
 * Quotes a text as one word for bash, zsh and fish, if it needs that. Logs and clusters are untrusted, so pasting a suggested command must
 * not run anything from them. A backslash goes outside the quotes, because fish would take it for an escape within them.
 */
export function quoteForShell(text: string): string {
  if (plainWord.test(text)) return text;
  return `'${text.replaceAll(/['\\]/g, String.raw`'\$&'`)}'`;
}
