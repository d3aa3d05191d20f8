/** Helpers for composing CEL expressions from readable parts. */

/** A variable of an admission policy. Later CEL expressions refer to it as `variables.NAME`. */
export interface Variable {
  readonly name: string;
  readonly expression: string;
}

/** Converts a map from names to CEL expressions into admission policy variables, in the order of its keys. */
export function celVariablesOf(expressions: Readonly<Record<string, string>>): readonly Variable[] {
  return Object.entries(expressions).map(([name, expression]) => ({ name, expression }));
}

/** Joins CEL expressions with `&&`, which short-circuits: put a check before any expression that would fail without it. */
export function all(...terms: readonly string[]): string {
  return terms.map((term) => `(${term})`).join(' &&\n');
}

export function any(...terms: readonly string[]): string {
  return terms.map((term) => `(${term})`).join(' ||\n');
}

export function not(term: string): string {
  return `!(${term})`;
}

/**
 * Quotes `text` as a CEL string literal. JSON's escaping can be used, because every escape sequence of JSON is also valid in CEL.
 * SOURCE: https://github.com/google/cel-spec/blob/master/doc/langdef.md (string and bytes values)
 */
export function celString(text: string): string {
  // CEL rejects a string literal with an escaped lone UTF-16 surrogate, so those are replaced first.
  return `'${JSON.stringify(text.toWellFormed()).slice(1, -1).replaceAll("'", "\\'")}'`;
}

export function celList(texts: readonly string[]): string {
  return `[${texts.map(celString).join(', ')}]`;
}

export const isUpdateCel = "request.operation == 'UPDATE'";

/**
 * A CEL test of whether an admission request is about an object of this name. A deletecollection request has no name, so the name is read
 * from `oldObject`. A CREATE with a generated name has no name yet, and never matches.
 */
export function isRequestForNameCel(name: string): string {
  const requestName = "request.?name.orValue('')";
  return any(
    `${requestName} == ${celString(name)}`,
    all(
      `${requestName} == ''`,
      'oldObject != null',
      `oldObject.?metadata.?name.orValue('') == ${celString(name)}`,
    ),
  );
}
