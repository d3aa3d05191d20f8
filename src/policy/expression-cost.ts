/**
 * Limits the cost of type-checking and evaluating the CEL expressions in policies, because tenants write them and one thread answers the
 * admission requests of all tenants. Limiting an expression's length is not enough: `cel.bind` and `+` double a list with a few characters.
 * The cost is counted in steps rather than time, so that the result does not depend on the machine's load.
 */
import type { ASTNode, Environment } from '@marcbachmann/cel-js';

interface CelStepBudget {
  steps: number;
}

/** LIMIT: the steps that one expression may take. Two nested loops over a user's 64 groups take about half. */
export const celStepsMax = 100_000;
/**
 * LIMIT: strings and lists must be short, because the run time of `join` and `lastIndexOf` grows with the product of two lengths, and they
 * cannot be interrupted.
 */
const lengthMax = 2_048;
/** LIMIT: the CEL library parses the argument of `duration()` in cubic time. */
const durationLengthMax = 32;
/** LIMIT: the price of a slow operation, such as an error with its stack trace or a time zone conversion. */
const slowSteps = 500;
/** LIMIT: the cost has a quadratic part, because a search in a long string may compare each pair of characters. */
const stepsForText = (length: number): number => length / 16 + (length / 64) ** 2;

const tooCostly = new Error('the expression is too costly');

/** LIMIT: as deep as a map of lists of strings. The CEL library caches every type forever, so their number must be bounded. */
const typeDepthMax = 2;
const keyTypes = ['string', 'int', 'uint', 'double', 'bool', 'dyn'];

interface CelType {
  readonly kind: string;
  readonly name: string;
  readonly valueType?: CelType;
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

/** Counts the steps that a CEL environment evaluates, and stops an expression that exceeds its budget. */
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
        // A loop such as `exists` continues after an error, and errors are slow.
        this.#spend(slowSteps);
        throw error;
      }
    };
  }

  /**
   * Runs `evaluate`, and takes its steps from `budget`.
   * @throws Error if the budget is used up
   */
  within<T>(budget: CelStepBudget, evaluate: () => T): T {
    this.#budget = budget;
    return evaluate();
  }

  #spend(steps: number): void {
    this.#budget.steps -= steps;
    if (this.#budget.steps < 0) throw tooCostly;
  }

  /** Spends steps for the size of an intermediate value, because the next operator may read all of it. */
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

/** Treats deeply nested types as `dyn`, which are checked at run time. Otherwise each `.map(x, {x: x})` would double the size of a type. */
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

/**
 * Whether a value is a CEL map, all of whose entries count towards the cost. Variables such as `requester` are class instances, so only the
 * fields that an expression reads count.
 */
function isCelMap(value: unknown): value is object {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

/**
 * Gets the CEL library's evaluator by running a dummy macro. The library has no cost limit of its own, and exposes its evaluator only to
 * macros.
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
