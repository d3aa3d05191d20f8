/** Collects from one lock's past writes what is needed to propose a policy: who held the lock, and which writes would be rejected. */
import type { Decision } from '../../core/decision.ts';
import { isKubectl } from '../../core/holder/running-election.ts';
import type { LockWrite } from '../../core/lock.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import { isSecondPodViolation } from '../../symptoms/shared-identity.ts';
import { setInLruMap } from '../../general/lru.ts';
import type { RejectionRecord } from '../../webhook/log/record-schema.ts';
import { isAppointment, type HolderWrite } from './candidacy.ts';
import type { RejectedWrite } from './proposal.ts';

/** LIMIT: this many of the latest holders, and of the latest rejected writes, are kept. A lock has far fewer users than that. */
const keptMax = 64;

export class LockWriters {
  readonly #userByIdentity = new Map<string, HolderWrite & { readonly isByKubectl: boolean }>();
  readonly #rejected = new Map<string, RejectedWrite>();

  get holders(): readonly string[] {
    const writes = [...this.#userByIdentity.values()];
    const pods = writes.flatMap(({ pod }) => pod ?? []);
    return writes.flatMap((each) => (each.isByKubectl && isAppointment(each, pods) ? [] : each.requester));
  }

  get rejected(): readonly RejectedWrite[] {
    return [...this.#rejected.values()];
  }

  /**
   * Notes the user behind the holder of an allowed write. The program that renews an identity replaces the operator that has appointed it.
   */
  addAllowed({ after, requester, manager, dryRun }: LockWrite, { transition }: Decision): void {
    const identity = lockRecordOf(after)?.holder;
    if (identity == null || dryRun || transition === 'unchanged') return;
    const isByKubectl = isKubectl(manager);
    if (this.#userByIdentity.has(identity) && (transition !== 'renew' || isByKubectl)) return;
    const write = {
      requester: requester.username,
      pod: requester.pod?.name ?? null,
      fieldManager: manager ?? '',
      wouldBeHolder: identity,
    };
    setInLruMap(this.#userByIdentity, identity, { ...write, isByKubectl }, keptMax);
  }

  /** Notes a write that would have been rejected. Of a writer's repeats, it keeps the one that came earliest in its lease. */
  addViolation(record: RejectionRecord, { violations }: Decision): void {
    const denied = violations.filter(({ enforcement }) => enforcement === 'Deny');
    if (denied.length === 0) return;
    if (violations.some((each) => isSecondPodViolation({ ...each, rule: each.clause }))) return;
    const reasons = denied.map(({ reason }) => reason);
    const key = JSON.stringify([record.requester, record.pod, reasons]);
    if ((record.remainingMaxMs ?? 0) >= (this.#rejected.get(key)?.remainingMaxMs ?? 0))
      setInLruMap(this.#rejected, key, { ...record, reasons }, keptMax);
  }
}
