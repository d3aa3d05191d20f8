/** Records of past writes that break a rule, as in lockwarden's own log. Repeated writes are grouped into one record. */
import type { Enforcement } from '../../core/reasons.ts';
import { mergeRecordCountsAndTimes } from '../../reports/records/record.ts';
import type { RejectionRecord } from '../../reports/records/record-schema.ts';
import { setInLruMap } from '../../reports/records/lru.ts';

export type PastViolationRecord = RejectionRecord & {
  /** The user agent; empty if there is none. */
  readonly agent: string;
  /** The field manager of the write; empty if unknown. */
  readonly manager: string;
};

/** The replica name in the records of a replay. */
export const replicaNameInReplayRecords = 'replay';

export class PastViolationRecords {
  /** The number of writes, by the enforcement of their most severe violation. */
  readonly writes: Record<Enforcement, number> = { Deny: 0, Warn: 0, Audit: 0 };
  /** Records that were dropped because there were too many, and the writes that they stood for. */
  readonly dropped = { records: 0, writes: 0 };
  readonly #records = new Map<string, PastViolationRecord>();
  readonly #max: number;

  constructor(max: number) {
    this.#max = max;
  }

  add(record: PastViolationRecord): void {
    this.writes[record.enforcement] += 1;
    const key = keyOf(record);
    const first = this.#records.get(key);
    const merged = first === undefined ? record : mergeRecordCountsAndTimes(first, record);
    const evicted = setInLruMap(this.#records, key, merged, this.#max);
    if (evicted === undefined) return;
    this.dropped.records += 1;
    this.dropped.writes += evicted.count;
  }

  /** The records, in the order of their first writes. */
  list(): readonly PastViolationRecord[] {
    return [...this.#records.values()].sort((a, b) => (a.firstSeen < b.firstSeen ? -1 : 1));
  }
}

function keyOf(record: RejectionRecord): string {
  const lock = [record.lockKind, record.namespace, record.name];
  const writer = [record.requester, record.pod, record.wouldBeHolder];
  return JSON.stringify([lock, writer, record.rule, record.reason, record.enforcement, record.dryRun]);
}
