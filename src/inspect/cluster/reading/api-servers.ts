/** Finds out whether each API server calls the webhook, by trying the *canary*, a theft as a dry run, on several new connections. */
import type { KubeClient } from '../../../kube-client/client.ts';
import type { MonotonicClock } from '../../../runtime/ports.ts';
import { canaryIdentities } from '../../../core/names/canary.ts';
import type { Interval } from '../../../core/time/time.ts';
import { CanaryLeaseClient } from '../../../webhook/canary/canary-lease.ts';
import {
  ProbeConnection,
  isFailedWebhookCall,
  proofsToBlameOther,
  clockSkewOf,
  type CanaryAttempt,
  type CanaryProbeResult,
} from '../../../webhook/canary/probe-connection.ts';
import type { ApiServerCheck } from '../snapshot/own-objects.ts';

/**
 * LIMIT: with this many, a load balancer that chooses at random misses a given one of two servers once in 256 times. Replicas search for
 * longer.
 */
const connections = 8;

/** What one connection has shown of the API server at its end. */
interface Answer extends Pick<CanaryProbeResult, 'outcome'> {
  readonly connection: ProbeConnection;
  readonly name: string;
  readonly offsetMs: Interval;
}

/** Tries to steal the canary on several connections, and reports which API servers call the webhook. Throws no KubeError. */
export async function checkApiServers(
  client: KubeClient,
  namespace: string,
  clock: MonotonicClock,
): Promise<ApiServerCheck> {
  const reading = await new CanaryLeaseClient(client, namespace).readLive();
  if (reading === null) return null;
  const options = { clock, namespace, address: null, signal: new AbortController().signal };
  const opened = Array.from({ length: connections }, () => new ProbeConnection(client, options));
  try {
    return await askAll(opened, (lease, signal) => lease.trySteal(reading, canaryIdentities.refused, signal));
  } finally {
    for (const connection of opened) connection.close();
  }
}

async function askAll(opened: readonly ProbeConnection[], attempt: CanaryAttempt): Promise<ApiServerCheck> {
  const answers = (await Promise.all(opened.map((each) => ask(each, attempt)))).flat();
  const failed = answers.filter(({ outcome }) => isFailedWebhookCall(outcome));
  const proven = answers.find(({ outcome }) => outcome === 'proven');
  if (proven === undefined) return failed.length > 0 && failed.length === answers.length ? 'uncalled' : null;
  // Blame the API servers whose calls failed only if calls keep working through another one. Otherwise a replica may be at fault.
  for (let proofs = 0; failed.length > 0 && proofs < proofsToBlameOther; proofs += 1) {
    const { outcome } = await proven.connection.probe(attempt);
    if (outcome !== 'proven') return 'intermittent';
  }
  // Those proofs came after the failures, so they may only show that a general delay has ended.
  return summarize(await Promise.all(answers.map((each) => provenIfRecovered(each, attempt))));
}

function summarize(answers: readonly Answer[]): ApiServerCheck {
  const servers = [...Map.groupBy(answers, ({ name }) => name)].map(([name, all]) => ({
    name,
    isProven: all.some(({ outcome }) => outcome === 'proven'),
    failure: all.map(({ outcome }) => outcome).find(isFailedWebhookCall),
  }));
  return {
    count: servers.length,
    proven: servers.filter(({ isProven, failure }) => isProven && failure === undefined).length,
    uncalled: servers.flatMap(({ name, failure }) =>
      typeof failure === 'object' ? { name, cause: failure.cause } : [],
    ),
    clockSkewMs: clockSkewOf(answers.map(({ offsetMs }) => offsetMs)),
    isViewStale: false,
  };
}

async function ask(connection: ProbeConnection, attempt: CanaryAttempt): Promise<Answer[]> {
  const { name, offsetMs } = await connection.meet();
  if (name === null || offsetMs === null) return [];
  const first = await connection.probe(attempt);
  // A single call may have gone to a replica that has just stopped.
  const { outcome } = isFailedWebhookCall(first.outcome) ? await connection.probe(attempt) : first;
  return [{ connection, name, offsetMs, outcome }];
}

/** Tries a failed connection again. Only a proof ends the failure, because an attempt without an answer shows nothing. */
async function provenIfRecovered(answer: Answer, attempt: CanaryAttempt): Promise<Answer> {
  if (!isFailedWebhookCall(answer.outcome)) return answer;
  const { outcome } = await answer.connection.probe(attempt);
  return outcome === 'proven' ? { ...answer, outcome } : answer;
}
