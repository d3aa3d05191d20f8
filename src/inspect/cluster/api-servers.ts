/** Tries the canary on new connections, and says how the findings about single API servers limit protection. */
import type { KubeClient } from '../../api-server/client.ts';
import { KubeError } from '../../api-server/errors.ts';
import { greet } from '../../api-server/greeting.ts';
import type { MonotonicClock } from '../../api-server/ports.ts';
import { span } from '../../core/span.ts';
import { CanaryLease, type CanaryReading } from '../../stored/canary-lease.ts';
import { isConclusive } from '../../stored/canary-outcome.ts';
import { skewOf, tryPath } from '../../stored/canary-path.ts';
import type { ServerReport } from '../../stand-in/server-report.ts';
import { describeFailedCall } from './failed-call.ts';

/** Thefts pass with the first two kinds. With the others, nobody knows. */
export interface ServerGap {
  readonly kind: 'Uncalled' | 'ClocksDiffer' | 'StaleView' | 'Unproven';
  readonly why: string;
}

/** LIMIT: a load balancer that chooses at random misses one of two servers once in 256 times. Replicas look for longer. */
const connections = 8;

/** The command's own findings. `uncalled`: the call failed on every connection. Null: there are none, as for a user who may not try. */
export type Asked = ServerReport | 'uncalled' | null;

/** Never rejects with a KubeError. */
export async function askServers(
  client: KubeClient,
  namespace: string,
  clock: MonotonicClock,
): Promise<Asked> {
  const reading = await new CanaryLease(client, namespace).readLive();
  if (reading === null) return null;
  const clients = Array.from({ length: connections }, () => client.another?.() ?? []).flat();
  const answers = (await Promise.all(clients.map((each) => ask(each, namespace, clock, reading)))).flat();
  if (
    answers.length > 0 &&
    answers.every(({ outcome }) => typeof outcome !== 'string' && isConclusive(outcome))
  )
    return 'uncalled';
  if (!answers.some(({ outcome }) => outcome === 'proven')) return null;
  const servers = [...Map.groupBy(answers, ({ name }) => name)].map(([name, all]) => ({
    name,
    isProven: all.some(({ outcome }) => outcome === 'proven'),
    failure: all.map(({ outcome }) => outcome).find((outcome) => typeof outcome !== 'string'),
  }));
  return {
    count: servers.length,
    proven: servers.filter(({ isProven, failure }) => isProven && failure === undefined).length,
    uncalled: servers.flatMap(({ name, failure }) =>
      failure === undefined ? [] : { name, cause: failure.cause },
    ),
    clockSkewMs: skewOf(answers.map(({ offsetMs }) => offsetMs)),
    isViewStale: false,
  };
}

async function ask(client: KubeClient, namespace: string, clock: MonotonicClock, reading: CanaryReading) {
  try {
    const greeting = await greet(client, clock);
    const attempt = () => tryPath(client, namespace, reading, new AbortController().signal);
    const first = await attempt();
    // One call may be lost to a replica that has just ended.
    return [{ ...greeting, outcome: typeof first === 'string' ? first : await attempt() }];
  } catch (error) {
    if (!(error instanceof KubeError)) throw error;
    return [];
  } finally {
    client.close();
  }
}

/** The worst gap; null if every API server is proven, or there is no report. Pure. */
export function gapOf(report: ServerReport | null): ServerGap | null {
  if (report === null) return null;
  const { count, proven, uncalled, clockSkewMs, isViewStale } = report;
  const [first] = uncalled;
  if (first !== undefined) {
    const names = uncalled.map(({ name }) => name).join(', ');
    return { kind: 'Uncalled', why: `calls from the API server ${names} fail: ${describeFailedCall(first)}` };
  }
  if (clockSkewMs !== null) {
    const why = `the clocks of the API servers differ by at least ${span(clockSkewMs.min)}, so the age of a lease is in doubt, and thefts and fenced writes may pass`;
    return { kind: 'ClocksDiffer', why };
  }
  if (isViewStale)
    return {
      kind: 'StaleView',
      why: 'a replica’s watch of Leases is behind, so a theft in two steps may pass',
    };
  if (proven >= count) return null;
  return { kind: 'Unproven', why: `only ${proven} of ${count} API servers are proven to call lockwarden` };
}

export function letsTheftsPass(gap: ServerGap | null): boolean {
  return gap?.kind === 'Uncalled' || gap?.kind === 'ClocksDiffer';
}
