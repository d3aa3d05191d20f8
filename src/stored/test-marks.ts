/**
 * `lockwarden test --cluster` marks its locks while it runs, so that replicas do not report its staged thefts. A mark is a label of
 * lockwarden's own namespace. Tenants cannot write there: whoever can may also make the whole cluster audit-only.
 */
import { createHash } from 'node:crypto';
import { describeLock, type LockRef } from '../core/lock.ts';
import type { Labels } from '../policy/selector.ts';

const prefix = 'test.lockwarden.dev/';

/**
 * The label that marks a lock as under test. LIMIT: the name of a label has 63 characters. A tenant cannot find a lock name with the same
 * 160 bits of hash.
 */
export function lockUnderTestLabelKey(lock: LockRef): string {
  return prefix + createHash('sha256').update(describeLock(lock)).digest('hex').slice(0, 40);
}

/** The label's value: when the mark expires. It must expire, because a test that is killed cannot remove it. */
export function lockUnderTestLabelValue(untilMs: number): string {
  return String(Math.ceil(untilMs / 1_000));
}

/** When each mark expires, in Unix milliseconds, by its label. An unreadable mark has expired. */
export function lockUnderTestExpiriesByLabel(labels: Labels): ReadonlyMap<string, number> {
  const marks = Object.entries(labels).filter(([label]) => label.startsWith(prefix));
  return new Map(
    marks.map(([label, value]) => [label, /^\d{1,10}$/.test(value) ? Number(value) * 1_000 : 0]),
  );
}
