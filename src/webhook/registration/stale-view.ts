/**
 * Detects an API server whose admission policies see outdated Leases, which breaks fences and the stand-in. A dry run makes an admission
 * policy quote the renew time of its parameter Lease, and that quote is compared with the stored Lease
 * (docs/decisions/0012-stand-in.md#a-frozen-view). Pure.
 */
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';

/**
 * Whether the renew time that an admission policy quoted in its answer to a dry run is older than the one stored before that dry run. That
 * also happens if the API server's cache only lags, so callers try again before they conclude that the cache is stuck.
 *
 * @param quoted empty if the quoted Lease was never renewed; null if the answer has no quote
 */
export function isQuotedRenewTimeStale(quoted: string | null, storedBefore: string): boolean {
  return (
    quoted !== null && (parseTimestampMs(quoted) ?? -Infinity) < (parseTimestampMs(storedBefore) ?? -Infinity)
  );
}
