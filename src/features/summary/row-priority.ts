/** Judges the rows of the summary (`summary.ts`) by the present policies and namespaces, so that a full one drops the least useful. Pure. */
import type { JsonObject } from '../../general/json.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { dedicatedRequirements } from '../../policy/values.ts';
import { rejectionRecordSchema } from '../../webhook/log/record-schema.ts';
import { enforcedLockOf, policiesHashOf } from '../../enforcing/enforced.ts';
import {
  exemptedFrom,
  freesLockUnderExemption,
  lockOf,
  provenReasons,
  rejectionsBy,
} from '../../enforcing/rejections.ts';
import type { SummaryNote } from './summary.ts';

/** What decides whether a row is worth keeping: whether its namespace exists, and whether the policies allow its write. */
export interface Worth {
  readonly exists: (namespace: string) => boolean;
  /** What to note for a write that the policies allow. Undefined if it may be rejected once its namespace enforces. */
  readonly allowed: (record: JsonObject) => SummaryNote['allowed'];
}

/** Ranks all rows alike, for the time before the policies are known. */
export const unknownWorth: Worth = { exists: () => true, allowed: () => undefined };

const recordSchema = rejectionRecordSchema.strip();

export function rowPriorityBy(store: PolicyStore): Worth {
  return {
    exists: (namespace) => store.hasNamespace(namespace),
    allowed(stored) {
      const record = recordSchema.safeParse(stored).data;
      const lock = lockOf(record);
      if (record === undefined || lock === null) return undefined;
      // A later policy may also require something of the candidate.
      const required = record.wouldBeHolder === null ? [] : dedicatedRequirements.map(({ reason }) => reason);
      const ofSuccessor = freesLockUnderExemption(record) ? ['PrematureRecreation'] : [];
      const rules = [...provenReasons(record), ...exemptedFrom(record), ...required, ...ofSuccessor];
      if (rules.length > 0) {
        const enforced = enforcedLockOf(store, lock, lock.namespace, [], record.policy);
        if (rejectionsBy(store, enforced, record).length > 0) return undefined;
      }
      return { rules, policies: policiesHashOf(store, lock.namespace) };
    },
  };
}
