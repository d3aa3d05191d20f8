/** Checks the names and types of options. A JavaScript program has no compiler for that, and environment variables give it only strings. */
import { nearestName } from '../text/input/nearest.ts';
import { requireValidArgument } from './timing.ts';

export interface OptionType {
  /** The end of the sentence "The option must be …". */
  readonly description: string;
  readonly accepts: (value: unknown) => boolean;
}

/** Lists every option, so that the compiler asks for the type of a new one. */
export type OptionTypes<Options> = Readonly<Record<keyof Options, OptionType>>;

export function typeOf(name: 'boolean' | 'function' | 'number' | 'string'): OptionType {
  return { description: `a ${name}`, accepts: (value) => typeof value === name };
}

export function optional({ description, accepts }: OptionType): OptionType {
  return { description, accepts: (value) => value === undefined || accepts(value) };
}

export function withMethods(...names: readonly string[]): OptionType {
  return {
    description: `an object with ${names.map((name) => `${name}()`).join(', ')}`,
    accepts: (value) => names.every((name) => typeof propertyOf(value, name) === 'function'),
  };
}

export const anObject: OptionType = {
  description: 'an object',
  accepts: (value) => typeof value === 'object' && value !== null && !Array.isArray(value),
};

/** A margin in milliseconds. NaN, as from a variable that is not set, would fail every comparison. */
export const tolerance: OptionType = {
  description: 'a number, 0 or more',
  accepts: (value) => typeof value === 'number' && value >= 0,
};

/** @throws LockwardenError `UsageInvalid` for the first option that has another type */
export function requireOptionTypes(options: unknown, types: Readonly<Record<string, OptionType>>): void {
  requireType('the options', options, anObject);
  for (const [name, type] of Object.entries(types)) requireType(name, propertyOf(options, name), type);
}

/** @throws LockwardenError `UsageInvalid`. The message leaves out the value, which may be a kubeconfig with its credentials. */
export function requireType(name: string, value: unknown, { description, accepts }: OptionType): void {
  requireValidArgument(accepts(value), `${name} must be ${description}, but got ${describeType(value)}`);
}

/**
 * Finds unknown options, each with the name that was probably meant. JavaScript callers have no compiler to catch a misspelt option, whose
 * default would apply silently.
 */
export function findUnknownOptions(
  options: object,
  types: object,
): readonly { readonly option: string; readonly didYouMean: string | undefined }[] {
  const known = Object.keys(types);
  return Object.keys(options)
    .filter((option) => !known.includes(option))
    .map((option) => ({ option, didYouMean: nearestName(option, known) ?? undefined }));
}

function describeType(value: unknown): string {
  if (value === undefined || value === null || typeof value === 'number') return String(value);
  return typeof value === 'object' ? 'another object' : `a ${typeof value}`;
}

/** Reads a property, also an inherited one, such as the method of a class. */
function propertyOf(value: unknown, name: string): unknown {
  return Reflect.get(new Object(value), name);
}
