/** Measures how much memory a value keeps alive. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

export function collectedHeapBytes(): number {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  return process.memoryUsage().heapUsed;
}

/** The value is returned too, because it must be alive during the measurement. */
export function heapKeptBy<Value>(make: () => Value): { readonly value: Value; readonly bytes: number } {
  const before = collectedHeapBytes();
  const value = make();
  return { value, bytes: collectedHeapBytes() - before };
}
