/** Lets the demo outlast an API server that stalls, as the embedded one can on a busy machine. */
import { setTimeout as sleep } from 'node:timers/promises';
import { textAt } from '../../general/json.ts';
import { interceptRequests, type KubeClient, type KubeRequest } from '../../kube-client/client.ts';
import { isKubeError, isTransientError } from '../../kube-client/errors.ts';

/** LIMIT: requests take milliseconds, and the demo's leader loses its lock only after a stall of seven seconds. */
const stallMs = 3_000;
/** LIMIT: attempts that time out outlast a stall of five minutes. An API server that has died ends the demo after half a minute. */
const attemptsMax = 30;
const pauseMs = 1_000;

/** Repeats `attempt` while the API server does not answer, until `signal` aborts. */
export async function outlastStall<T>(
  attempt: (isRepeat: boolean) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  for (let attempts = 1; ; attempts += 1) {
    try {
      return await attempt(attempts > 1);
    } catch (error) {
      if (!isTransientError(error) || attempts === attemptsMax || signal.aborted) throw error;
    }
    await sleep(pauseMs);
  }
}

/** Wraps a client so that its requests outlast a stall. `onStall` is called for each request that has to wait for one. */
export function patientClient(client: KubeClient, signal: AbortSignal, onStall: () => void): KubeClient {
  return interceptRequests(client, (request, send) => {
    const timer = setTimeout(onStall, stallMs);
    const attempt = (isRepeat: boolean) => (isRepeat ? sendAgain(request, send) : send(request));
    return outlastStall(attempt, signal).finally(() => clearTimeout(timer));
  });
}

/** Repeats a request. If an earlier attempt has created the object after all, reads that instead. */
async function sendAgain<T>(request: KubeRequest, send: (request: KubeRequest) => Promise<T>): Promise<T> {
  try {
    return await send(request);
  } catch (error) {
    if (!isKubeError(error, 'already-exists')) throw error;
    return send({ method: 'GET', path: `${request.path}/${textAt(request.body, 'metadata', 'name')}` });
  }
}
