/**
 * Interprets an unquoted YAML scalar as kubectl does: `yes` and `on` are booleans, `010` is eight, and a date is a string.
 * SOURCE: https://github.com/yaml/go-yaml/blob/v2/resolve.go
 */

const words: ReadonlyMap<string, boolean | number | null> = new Map<string, boolean | number | null>([
  ...'y Y yes Yes YES true True TRUE on On ON'.split(' ').map((word) => [word, true] as const),
  ...'n N no No NO false False FALSE off Off OFF'.split(' ').map((word) => [word, false] as const),
  ...['', '~', 'null', 'Null', 'NULL'].map((word) => [word, null] as const),
  ...['.nan', '.NaN', '.NAN'].map((word) => [word, NaN] as const),
  ...['.inf', '.Inf', '.INF'].flatMap((word) => [
    [word, Infinity] as const,
    [`+${word}`, Infinity] as const,
    [`-${word}`, -Infinity] as const,
  ]),
]);

export function parseKubectlScalar(text: string): string | boolean | number | null {
  const word = words.get(text);
  if (word !== undefined) return word;
  if (!/^[-+.\d]/.test(text)) return text;
  // kubectl reads a scalar with a leading dot as a number only if each underscore stands between two digits, as in `.5_0`.
  if (text.startsWith('.') && /(?<!\d)_|_(?!\d)/.test(text)) return text;
  const [, sign, digits = ''] = /^([-+]?)(.*)$/s.exec(text.replaceAll('_', '')) ?? [];
  if (!/^(?:0x[\da-f]+|0o[0-7]+|0b[01]+|(?:\.\d+|\d+(?:\.\d*)?)(?:e[-+]?\d+)?)$/i.test(digits)) return text;
  const value = Number(/^0[0-7]+$/.test(digits) ? `0o${digits}` : digits);
  return Number.isFinite(value) ? value * (sign === '-' ? -1 : 1) : text;
}
