/**
 * Wraps a function so that it caches the result for its most recent argument. `replay` passes each audit event to two consumers in a row,
 * which would otherwise both compute the same result.
 */
export function memoizeLast<Argument extends object, Result>(
  compute: (argument: Argument) => Result,
): (argument: Argument) => Result {
  let last: { readonly argument: Argument; readonly result: Result } | null = null;
  return (argument) => {
    if (last?.argument !== argument) last = { argument, result: compute(argument) };
    return last.result;
  };
}
