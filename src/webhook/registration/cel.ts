/** Helpers for composing CEL expressions from readable parts. */

/** A match condition, or a variable of an admission policy, to which later expressions refer as `variables.NAME`. */
export interface NamedCel {
  readonly name: string;
  readonly expression: string;
}

/** Turns named expressions into the variables of an admission policy, in the order of the keys. */
export function celVariablesOf(expressions: Readonly<Record<string, string>>): readonly NamedCel[] {
  return Object.entries(expressions).map(([name, expression]) => ({ name, expression }));
}

/**
 * Lets an expression use variables in a match condition, which has no `variables`. Each is bound by a comprehension, so all are evaluated,
 * in this order.
 */
export function withVariables(variables: Readonly<Record<string, string>>, body: string): string {
  const stringOrPrefix = /('(?:[^'\\]|\\.)*')|\bvariables\./gu;
  return Object.entries(variables)
    .reduceRight((inner, [name, value]) => `[${value}].exists(variables.${name}, ${inner})`, body)
    .replaceAll(stringOrPrefix, (_, text?: string) => text ?? '_');
}

/** Joins terms with `&&`, which short-circuits: put a check before any expression that would fail without it. */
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
 * Quotes a text as a CEL string. Every escape sequence of JSON is also valid in CEL.
 * SOURCE: https://github.com/google/cel-spec/blob/master/doc/langdef.md (string and bytes values)
 */
export function celString(text: string): string {
  // CEL rejects an escaped lone surrogate.
  return `'${JSON.stringify(text.toWellFormed()).slice(1, -1).replaceAll("'", "\\'")}'`;
}

export function celList(texts: readonly string[]): string {
  return `[${texts.map(celString).join(', ')}]`;
}

export const isUpdateCel = "request.operation == 'UPDATE'";

/**
 * Whether the request is about the object of this name. A deletecollection request has no name, so it is read from `oldObject`. A CREATE
 * with a generated name never matches.
 */
export function hasNameCel(name: string): string {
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
