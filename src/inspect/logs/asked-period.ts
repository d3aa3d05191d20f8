/** The period that a user asks about. Pure. */

export interface AskedPeriod {
  /** The start. Null means from the oldest record on. */
  readonly fromMs: number | null;
  /** The end, which is not part of the period. Null means up to the newest record. */
  readonly toMs: number | null;
  /** When the user asked. That is before anything is read, because the records lack what happens meanwhile. */
  readonly nowMs: number;
}

/** The period of this length that ends now. */
export function periodBefore(nowMs: number, lengthMs: number): AskedPeriod {
  return { fromMs: nowMs - lengthMs, toMs: null, nowMs };
}

/** Whether the time from an entry's first write to its last touches the period. */
export function isInPeriod(
  { atMs, lastMs }: { readonly atMs: number; readonly lastMs: number },
  { fromMs, toMs }: Pick<AskedPeriod, 'fromMs' | 'toMs'>,
): boolean {
  return (fromMs === null || lastMs >= fromMs) && (toMs === null || atMs < toMs);
}

/** Whether both the first and the last write of an entry are in the period. */
export function isWithinPeriod(
  entry: { readonly atMs: number; readonly lastMs: number },
  period: AskedPeriod,
): boolean {
  return [entry.atMs, entry.lastMs].every((ms) => isInPeriod({ atMs: ms, lastMs: ms }, period));
}
