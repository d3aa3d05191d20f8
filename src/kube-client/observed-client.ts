/** Wraps a client so that a listener hears the outcome of every request. */
import { interceptRequests, type KubeClient, type KubeRequest } from './client.ts';
import { KubeError } from './errors.ts';

/** Hears how a request ended. `error` is null after a success. A stream counts as a success once it is open. */
type OutcomeListener = (request: KubeRequest, error: KubeError | null) => void;

export function observeRequests(client: KubeClient, listener: OutcomeListener): KubeClient {
  return interceptRequests(client, (request, send) => {
    const answer = send(request);
    answer.then(
      () => listener(request, null),
      (error: unknown) => {
        if (error instanceof KubeError) listener(request, error);
      },
    );
    return answer;
  });
}
