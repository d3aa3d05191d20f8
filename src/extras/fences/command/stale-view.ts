/**
 * Tells from dry runs whether an API server evaluates a fence against an outdated copy of the Lease (docs/reference/status.md#a-frozen-view). Pure.
 */
import type { Lease } from '../../../kube-client/objects.ts';
import { stampResolutionMs } from '../../../core/time/time.ts';
import { isQuoteStale } from '../../../webhook/registration/stale-view.ts';
import type { LockFence } from '../api.ts';
import { fenceMarginSeconds, quotedRenewTime } from '../expressions.ts';
import { fenceObjects } from '../objects.ts';

export interface TrialOutcome {
  /** Whether the impersonated pod holds the lock. */
  readonly holds: boolean;
  /** `refused`: the fence rejected the write. `forbidden`: RBAC does not let the candidates patch the object. */
  readonly result: 'passes' | 'warned' | 'refused' | 'failed' | 'forbidden';
  readonly why: string;
}

/** The Lease as it is stored now. Every API server should see this within milliseconds. */
export interface FencedLease {
  readonly holder: string;
  readonly renewTime: string;
  /** Whether a fence regards the Lease as unexpired. It trusts the renew time, so this is false if the holder's clock lags far. */
  readonly isLive: boolean;
}

export function fencedLeaseOf({ spec }: Lease, dateMs: number | null): FencedLease {
  const renewTime = spec?.renewTime ?? '';
  const liveMs = (Number(spec?.leaseDurationSeconds) - fenceMarginSeconds) * 1_000;
  const isLive = dateMs !== null && dateMs + stampResolutionMs < Date.parse(renewTime) + liveMs;
  return { holder: spec?.holderIdentity ?? '', renewTime, isLive };
}

/** Whether `installed` would reject or warn about all writes of `fence`. */
export function coversFence(installed: LockFence, fence: LockFence): boolean {
  const entriesOf = (of: LockFence): readonly string[] =>
    of.writes.map((entry) =>
      JSON.stringify(fenceObjects({ ...of, enforcement: 'Deny', writes: [entry] }, '')),
    );
  const entries = entriesOf(installed);
  return installed.enforcement !== 'Audit' && entriesOf(fence).every((entry) => entries.includes(entry));
}

/** Whether the fence used an earlier holder or renewal than the Lease had before the dry runs. */
export function sawStaleLease(outcomes: readonly TrialOutcome[], before: FencedLease): boolean {
  return outcomes
    .filter(({ result }) => result === 'refused' || result === 'warned')
    .some(({ holds, why }) => holds || isQuoteStale(quotedRenewTime(why), before.renewTime));
}

/** Whether the writes of all pods but the holder passed. A fence allows them if its copy of the Lease is missing, free or expired. */
export function allowedAllOthers(outcomes: readonly TrialOutcome[]): boolean {
  const results = outcomes.filter(({ holds, result }) => !holds && result !== 'forbidden');
  return results.length > 0 && results.every(({ result }) => result === 'passes');
}
