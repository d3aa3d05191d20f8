/** Records as replicas make them. */
import type { RecentRejectionsStore } from '../../../../../src/webhook/log/recent-rejections.ts';
import { rejectionRecordSchema, type RejectionRecord } from '../../../../../src/webhook/log/record-schema.ts';
import { record } from '../../../../support/webhook/log-records.ts';

/** A record of `namespace`, with a uid of its own. */
export function recordOf(
  namespace: string,
  reviewUid: string,
  change: Partial<RejectionRecord> = {},
): RejectionRecord {
  return rejectionRecordSchema.parse(record({ namespace, reviewUid, ...change }));
}

const groups = new WeakMap<RecentRejectionsStore, string[]>();

/** Has `recent` take in such a record. Those with the same uid are of one group. */
export function report(recent: RecentRejectionsStore, ...args: Parameters<typeof recordOf>): void {
  const uids = groups.get(recent) ?? [];
  groups.set(recent, uids);
  const [, uid] = args;
  if (!uids.includes(uid)) uids.push(uid);
  recent.add({ group: uids.indexOf(uid) + 1, record: recordOf(...args) });
}
