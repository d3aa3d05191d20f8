/** Turns the schema validation errors of a policy test file into messages for its author. */
import type { z } from 'zod';
import { quoteValue, valueAtFieldPath } from '../../text/input/manifests.ts';
import { didYouMean } from '../../text/input/nearest.ts';
import { firstLineUncapitalised, type FieldPath, type FieldFault } from '../../text/input/yaml.ts';

type Issue = z.core.$ZodIssue;

const typeNames: Readonly<Record<string, string>> = {
  object: 'an object',
  record: 'an object',
  array: 'a list',
  string: 'a string',
  int: 'a whole number',
  number: 'a number',
};

/** Turns each issue into a message with the path of its field. Skips unknown fields: text/input/unknown-fields.ts reports them. */
export function describeSchemaIssues(
  issues: readonly Issue[],
  document: unknown,
  parent: FieldPath = [],
): FieldFault[] {
  return issues.flatMap((issue) => {
    if (issue.code === 'unrecognized_keys') return [];
    const path = [...parent, ...issue.path];
    // In a union, the author most likely meant the first alternative that fails only in nested fields.
    const alternatives = issue.code === 'invalid_union' ? issue.errors : [];
    const closest = alternatives.find((errors) => errors.every((each) => each.path.length > 0));
    if (closest !== undefined) return describeSchemaIssues(closest, document, path);
    return {
      path,
      message: `${subjectOf(path.at(-1))} ${problemOf(issue, valueAtFieldPath(document, path))}`,
    };
  });
}

function subjectOf(key: PropertyKey | undefined): string {
  if (key === undefined) return 'the file';
  return typeof key === 'number' ? 'the item' : `\`${String(key)}\``;
}

/** Options for parsing that leave a wrong type without a message, unless the schema has its own. `problemOf` then words it. */
export const withoutTypeMessages: z.core.ParseContext<Issue> = {
  error: ({ code }) => (code === 'invalid_type' ? '' : undefined),
};

function typeAdvice(expected: string, value: unknown): string {
  const isQuotedNumber =
    ['int', 'number'].includes(expected) && typeof value === 'string' && /^\d+$/.test(value);
  return `give ${typeNames[expected] ?? expected}${isQuotedNumber ? ', without quotes' : ''}`;
}

function problemOf(issue: Issue, value: unknown): string {
  if (value === undefined) return 'is missing';
  const rejection = `does not take ${quoteValue(value)}`;
  if (issue.code === 'too_small')
    return typeof value === 'number' ? `${rejection}: give at least ${issue.minimum}` : 'is empty';
  if (issue.code === 'invalid_type' && issue.message === '')
    return `${rejection}: ${typeAdvice(issue.expected, value)}`;
  if (issue.code !== 'invalid_value') return `${rejection}: ${firstLineUncapitalised(issue.message)}`;
  const choices = issue.values.map(String);
  const hint = typeof value === 'string' ? didYouMean(value, choices) : '';
  if (hint !== '') return `${rejection}${hint}`;
  return `${rejection}; give ${choices.length > 1 ? 'one of ' : ''}${choices.map(quoteValue).join(', ')}`;
}
