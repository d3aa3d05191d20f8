/**
 * Limits the work of CEL expressions while they are checked and run. Tenants write them, and one thread answers the reviews of all tenants. The length of an
 * expression is no limit: `cel.bind` and `+` double a list with a few characters. Steps are counted, not time, so a busy machine decides the same.
 */
import type { ASTNode, Environment } from '@marcbachmann/cel-js';

/** The steps that are left. Several evaluations can share them. */
export interface CelStepBudget {
  steps: number;
}

/** LIMIT: two nested loops over 64 groups take about half of this. */
export const celEvaluationStepsMax = 100_000;
/**
 * LIMIT: the length of a string or list in an expression. `join` and `lastIndexOf` take time in the product of two lengths, and cannot be
 * interrupted.
 */
const lengthMax = 2_048;
/** LIMIT: the library parses durations in cubic time. */
const durationLengthMax = 32;
/** LIMIT: the steps charged for a slow operation, such as an error with its stack trace or a conversion to a time zone. */
const slowSteps = 500;
/** LIMIT: a step reads about 16 characters. A search in a long string may compare each pair of them. */
const stepsForText = (length: number): number => length / 16 + (length / 64) ** 2;

const tooCostly = new Error('the expression is too costly');

/** LIMIT: types may be as deep as a map of lists of strings. The CEL library never forgets a type, so their number must be bounded. */
const typeDepthMax = 2;
const keyTypes = ['string', 'int', 'uint', 'double', 'bool', 'dyn'];

interface CelType {
  readonly kind: string;
  readonly name: string;
  readonly valueType?: CelType;
  /** The type without a `dyn()` around it. */
  readonly unwrappedType: CelType;
}

interface Registry {
  getType: (name: string) => CelType;
  getListType: (element: CelType) => CelType;
  getMapType: (key: CelType, value: CelType) => CelType;
}

interface Evaluator {
  readonly registry: Registry;
  run: (node: ASTNode, context: unknown) => unknown;
}

/** Counts the steps of all expressions of one environment. */
export class CelCostMeter {
  #budget: CelStepBudget = { steps: 0 };

  constructor(environment: Environment) {
    const evaluator = evaluatorOf(environment);
    limitTypes(evaluator.registry);
    const run = evaluator.run.bind(evaluator);
    evaluator.run = (node, context) => {
      this.#spend(1);
      try {
        const text = node.op === 'call' && node.args[0] === 'duration' ? node.args[1][0] : undefined;
        if (text !== undefined) this.#spendOn(run(text, context), durationLengthMax);
        const value = run(node, context);
        this.#spendOn(value);
        return value;
      } catch (error) {
        // A CEL loop goes on after an error, so each error must cost steps.
        this.#spend(slowSteps);
        throw error;
      }
    };
  }

  /** @throws Error if the evaluation needs more than the budget has left */
  within<T>(budget: CelStepBudget, evaluate: () => T): T {
    this.#budget = budget;
    return evaluate();
  }

  #spend(steps: number): void {
    this.#budget.steps -= steps;
    if (this.#budget.steps < 0) throw tooCostly;
  }

  /** A value costs its size, because the next operator may read all of it. */
  #spendOn(value: unknown, max = lengthMax): void {
    if (typeof value === 'string' || value instanceof Uint8Array)
      this.#spend(value.length > max ? Infinity : stepsForText(value.length));
    else if (Array.isArray(value)) {
      this.#spend(value.length > max ? Infinity : value.length);
      for (const element of value) this.#spendOn(element);
    } else if (value instanceof Date) this.#spend(slowSteps);
    else if (isCelMap(value)) this.#spendOn(Object.entries(value));
  }
}

/** Keeps types small. Otherwise each `.map(x, {x: x})` doubles the size of one. Values that are nested deeper are checked when they are used. */
function limitTypes(registry: Registry): void {
  const listOf = registry.getListType.bind(registry);
  const mapOf = registry.getMapType.bind(registry);
  const dyn = registry.getType('dyn');
  const shallow = (type: CelType): CelType => (depthOf(type) < typeDepthMax ? type : dyn);
  registry.getListType = (element) => listOf(shallow(element));
  registry.getMapType = (key, value) => {
    const { kind, name } = key.unwrappedType;
    if (kind === 'param' || keyTypes.includes(name)) return mapOf(key, shallow(value));
    throw new Error(`the keys of a map must be strings, numbers or booleans, not ${name}`);
  };
}

function depthOf({ unwrappedType: { valueType } }: CelType): number {
  return valueType === undefined ? 0 : 1 + depthOf(valueType);
}

/** Variables such as `requester` are instances of classes. Only the fields that are read from them count. */
function isCelMap(value: unknown): value is object {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

/**
 * Gets the CEL library's evaluator, so that steps can be counted: the library has no cost limit of its own. It hands its evaluator to
 * macros, and evaluates each subexpression with `run`.
 */
function evaluatorOf(environment: Environment): Evaluator {
  let found: unknown;
  environment.registerFunction('_meter(ast): bool', () => ({
    async: false,
    typeCheck: (checker: { getType: (name: string) => unknown }) => checker.getType('bool'),
    evaluate: (evaluator: unknown) => {
      found = evaluator;
      return true;
    },
  }));
  environment.evaluate('_meter(0)');
  return found as Evaluator;
}
