/** The renew times that each identity has stored in a lock, for rule S2. They are numbers, because every lock has them. */
import type { LockState } from './lock.ts';
import { recordOf } from './stamps.ts';

/** The latest holder comes first. */
export interface RenewTimes {
  readonly holder: string;
  /** Unix milliseconds, oldest first. */
  readonly times: readonly number[];
  readonly earlier: RenewTimes | null;
}

/** LIMIT: half a minute of client-go's renewals. An older time is stale by rule S1 anyway. */
const timesMax = 16;
/** LIMIT: a replay matters for two leases, and a lock rarely changes hands more often in that time. */
const holdersMax = 4;

export function withRenewTime(known: RenewTimes | null, state: LockState): RenewTimes | null {
  const record = recordOf(state);
  const time = record?.renewTime?.at ?? null;
  if (record?.holder == null || time === null) return known;
  const stays = known?.holder === record.holder;
  const { holder } = stays ? known : { holder: record.holder };
  const times = renewTimesOf(known, holder);
  const kept = times.includes(time) ? times.filter((each) => each !== time) : times.slice(1 - timesMax);
  return {
    holder,
    times: kept.concat(time),
    earlier: stays ? known.earlier : without(known, holder, holdersMax - 1),
  };
}

export function renewTimesOf(known: RenewTimes | null, holder: string | null): readonly number[] {
  if (known === null) return [];
  return known.holder === holder ? known.times : renewTimesOf(known.earlier, holder);
}

/** The latest `max` holders other than `holder`. */
function without(known: RenewTimes | null, holder: string, max: number): RenewTimes | null {
  if (known === null || max === 0) return null;
  if (known.holder === holder) return without(known.earlier, holder, max);
  return { ...known, earlier: without(known.earlier, holder, max - 1) };
}
