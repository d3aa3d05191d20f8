/** Helpers for composing CEL expressions from readable parts. */

/** A policy variable. Later expressions refer to it as `variables.NAME`. */
export interface Variable {
  readonly name: string;
  readonly expression: string;
}

/** Variables in the order of their keys. */
export function celVariablesOf(expressions: Readonly<Record<string, string>>): readonly Variable[] {
  return Object.entries(expressions).map(([name, expression]) => ({ name, expression }));
}

/** Joins terms with `&&`. It short-circuits, so put guards first. */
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
 * A CEL string literal of `text`. All escapes of JSON are escapes of CEL.
 * SOURCE: https://github.com/google/cel-spec/blob/master/doc/langdef.md (string and bytes values)
 */
export function celString(text: string): string {
  // CEL rejects an escaped lone surrogate, so those are replaced.
  return `'${JSON.stringify(text.toWellFormed()).slice(1, -1).replaceAll("'", "\\'")}'`;
}

export function celList(texts: readonly string[]): string {
  return `[${texts.map(celString).join(', ')}]`;
}

export const isUpdateCel = "request.operation == 'UPDATE'";

/**
 * Whether a request is about an object of this name. A deletecollection request has no name, so the name is read from `oldObject`. A CREATE
 * with a generated name has no name yet.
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
