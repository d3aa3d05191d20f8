/** Selects the summary's violations for a reader of one namespace. Pure. */
import type { JsonObject } from '../../general/json.ts';
import type { ActivitySummary } from './summary.ts';

/** A row of the summary. `record` describes its first write, and `writes` says when it and its repeats happened. */
export interface SavedViolation {
  readonly record: JsonObject;
  readonly writes: readonly {
    readonly firstSeen: string;
    readonly lastSeen: string;
    readonly count: number;
  }[];
}

/** The rows of a namespace with their writes since `sinceMs`. Null does not filter. */
export function savedViolationsIn(
  { violations }: ActivitySummary,
  { namespace, sinceMs }: { readonly namespace: string | null; readonly sinceMs: number | null },
): readonly SavedViolation[] {
  const time = (ms: number): string => new Date(ms).toISOString();
  return violations
    .filter(({ record }) => namespace === null || record.namespace === namespace)
    .flatMap(({ record, tally }) => {
      const writes = tally
        .filter(([, toMs]) => sinceMs === null || toMs >= sinceMs)
        .map(([fromMs, toMs, count]) => ({ firstSeen: time(fromMs), lastSeen: time(toMs), count }));
      return writes.length === 0 ? [] : { record, writes };
    });
}
