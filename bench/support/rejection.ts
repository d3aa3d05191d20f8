/** Uses dry runs to wait until a rule is in force. */
import { randomUUID } from 'node:crypto';

import type { KubeRequest } from '../../src/kube-client/client.ts';
import type { JsonObject } from '../../src/general/json.ts';
import { pollUntil } from '../../src/runtime/until.ts';
import { failureOf, type Namespace, type Plural } from '../../test/support/kube-client/cluster.ts';

/** A held lock, and a write to it that must be rejected. */
export interface Violation {
  readonly plural: Plural;
  readonly held: JsonObject;
  /** A merge patch. */
  readonly patch: JsonObject;
}

/** Creates the lock, and resolves once the write is rejected with a message that contains `message`. */
export async function untilRejected(
  namespace: Namespace,
  { plural, held, patch }: Violation,
  message: string,
): Promise<void> {
  const name = `held-${randomUUID()}`;
  await namespace.post(plural, name, held);
  const request: KubeRequest = {
    method: 'PATCH',
    path: namespace.path(plural, name),
    query: { dryRun: 'All' },
    contentType: 'application/merge-patch+json',
    body: patch,
  };
  let answer = '';
  const isRejected = async (): Promise<true | null> => {
    answer = (await failureOf(namespace.client.request(request)))?.message ?? 'allowed';
    return answer.includes(message) ? true : null;
  };
  const what = `a write to one of the ${plural} is rejected with \`${message}\``;
  const { signal } = new AbortController();
  await pollUntil(isRejected, { what, timeoutMs: 30_000, signal }).catch((cause: unknown) => {
    throw new Error(`${what}: ${answer}`, { cause });
  });
}
