/** Tells from the trials of a fence whether an API server judges by an outdated Lease (docs/limits.md#a-frozen-view). Pure. */
import type { Lease } from '../../../api-server/objects.ts';
import { serverTimestampResolutionMs } from '../../../core/time.ts';
import { isQuotedRenewTimeStale } from '../../../enforcement/cel/stale-view.ts';
import type { LockFence } from '../../../enforcement/fence/api.ts';
import {
  holderClockAheadMarginSeconds,
  renewTimeInRejectionMessage,
} from '../../../enforcement/fence/expressions.ts';
import { fencePolicyAndBindings } from '../../../enforcement/fence/objects.ts';

/** One write, and what the API server answered. */
export interface FenceDryRunOutcome {
  /** Whether the writer holds the lock. */
  readonly holds: boolean;
  /** `forbidden`: RBAC does not let the candidates patch the object. */
  readonly result: 'passes' | 'warned' | 'refused' | 'failed' | 'forbidden';
  readonly why: string;
}

/** The Lease as it is stored, which the admission policies of an API server should see within milliseconds. */
export interface FencedLease {
  readonly holder: string;
  readonly renewTime: string;
  /** Whether a fence considers the lease live. It does not if the holder's clock is far behind. */
  readonly isLive: boolean;
}

export function fencedLeaseOf({ spec }: Lease, dateMs: number | null): FencedLease {
  const renewTime = spec?.renewTime ?? '';
  const liveMs = (Number(spec?.leaseDurationSeconds) - holderClockAheadMarginSeconds) * 1_000;
  const isLive = dateMs !== null && dateMs + serverTimestampResolutionMs < Date.parse(renewTime) + liveMs;
  return { holder: spec?.holderIdentity ?? '', renewTime, isLive };
}

/** Whether the fence in the cluster answers each write that is tried for `fence`, with a rejection or a warning. */
export function installedFenceCoversWrites(installed: LockFence, fence: LockFence): boolean {
  const entriesOf = (of: LockFence): readonly string[] =>
    of.writes.map((entry) =>
      JSON.stringify(fencePolicyAndBindings({ ...of, enforcement: 'Deny', writes: [entry] })),
    );
  const entries = entriesOf(installed);
  return installed.enforcement !== 'Audit' && entriesOf(fence).every((entry) => entries.includes(entry));
}

/** Whether the fence has judged by an earlier holder or renewal than the Lease had before the writes. */
export function didFenceSeeStaleLease(outcomes: readonly FenceDryRunOutcome[], before: FencedLease): boolean {
  return outcomes
    .filter(({ result }) => result === 'refused' || result === 'warned')
    .some(
      ({ holds, why }) => holds || isQuotedRenewTimeStale(renewTimeInRejectionMessage(why), before.renewTime),
    );
}

/** Whether the fence let every write of a non-holder pass, as it does if the Lease that it sees is missing, free or expired. */
export function didFenceAllowAllNonHolders(outcomes: readonly FenceDryRunOutcome[]): boolean {
  const results = outcomes.filter(({ holds, result }) => !holds && result !== 'forbidden');
  return results.length > 0 && results.every(({ result }) => result === 'passes');
}
