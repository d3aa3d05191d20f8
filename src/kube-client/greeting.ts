/** Finds out which of a cluster's API servers a connection reaches, and what time that server's clock shows. */
import { fieldsOf } from '../general/json.ts';
import type { KubeClient } from './client.ts';
import { KubeError } from './errors.ts';
import type { ApiVersions } from './objects.ts';
import type { MonotonicClock } from '../runtime/ports.ts';
import type { ServerTimeSample } from './server-time.ts';

interface Greeting extends ServerTimeSample {
  /** The address that the API server advertises. It may be unreachable, and some providers give all their servers the same. */
  readonly name: string;
}

/** LIMIT: `/api` is answered from memory, and a slower response would be too imprecise as a sample of the clock. */
const timeoutMs = 2_000;
/** LIMIT: fits a host name and a port. */
const nameMax = 260;

/**
 * Asks `/api` for the API server's address and time. Every user may read `/api`, and it does not involve etcd.
 * SOURCE: test/integration/api-servers.test.ts shows that each API server names itself there.
 *
 * @throws KubeError
 */
export async function readGreeting(
  client: KubeClient,
  clock: MonotonicClock,
  signal?: AbortSignal,
): Promise<Greeting> {
  const sentAt = clock.monotonicMs();
  const request = { method: 'GET', path: '/api', timeoutMs, retriesThrottled: false, signal } as const;
  const { body, dateMs } = await client.request(request);
  if (dateMs === null) throw new KubeError('malformed', 'the answer carries no date');
  const versions: ApiVersions = fieldsOf(body);
  return {
    name: versions.serverAddressByClientCIDRs?.[0]?.serverAddress?.slice(0, nameMax) ?? '',
    dateMs,
    sentAt,
    receivedAt: clock.monotonicMs(),
  };
}
