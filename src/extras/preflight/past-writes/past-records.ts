/** Collects the rule violations in past writes, in the format of lockwarden's own log. Repetitions are merged into one record. */
import type { Enforcement } from '../../../core/reasons.ts';
import { mergeRecords } from '../../../webhook/log/record.ts';
import type { RejectionRecord } from '../../../webhook/log/record-schema.ts';
import { setInLruMap } from '../../../general/lru.ts';

export type PastViolationRecord = RejectionRecord & {
  /** The writer's user agent; empty if unknown. */
  readonly agent: string;
  /** The write's field manager; empty if unknown. */
  readonly manager: string;
};

export class PastViolationRecords {
  /** The number of writes, by the enforcement of each one's most severe violation. */
  readonly writes: Record<Enforcement, number> = { Deny: 0, Warn: 0, Audit: 0 };
  /** How many records, and writes in them, were dropped to bound memory use. */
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
    const merged = first === undefined ? record : mergeRecords(first, record);
    const evicted = setInLruMap(this.#records, key, merged, this.#max);
    if (evicted === undefined) return;
    this.dropped.records += 1;
    this.dropped.writes += evicted.count;
  }

  list(): readonly PastViolationRecord[] {
    return [...this.#records.values()].sort((a, b) => (a.firstSeen < b.firstSeen ? -1 : 1));
  }
}

function keyOf(record: RejectionRecord): string {
  const lock = [record.lockKind, record.namespace, record.name];
  const writer = [record.requester, record.pod, record.wouldBeHolder, record.freedBy];
  return JSON.stringify([lock, writer, record.rule, record.reason, record.enforcement, record.dryRun]);
}
