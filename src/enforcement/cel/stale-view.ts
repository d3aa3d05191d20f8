/**
 * The test for a stale view of Leases, for fences and for the stand-in. A dry run makes an admission policy quote the renew time of its
 * parameter, and that quote is compared with the stored Lease (docs/decisions/0012-stand-in.md#a-frozen-view). Pure.
 */
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';

/**
 * Whether an API server has quoted an earlier renewal than the Lease had before the dry run. An API server that only lags does so too, so
 * callers try again before they call a view frozen.
 *
 * @param quoted empty if the quoted Lease was never renewed; null if the answer has no quote
 */
export function isQuotedRenewTimeStale(quoted: string | null, storedBefore: string): boolean {
  return (
    quoted !== null && (parseTimestampMs(quoted) ?? -Infinity) < (parseTimestampMs(storedBefore) ?? -Infinity)
  );
}
