/** Repairs a line about a write, if a collector has written the namespace or name of lockwarden's pod over its keys. */
import { asText, type JsonObject } from '../../general/json.ts';

/** Matches the lock at the start of the message for the client. Its name is cut there if it is very long. */
const lockInDetail = /^[a-z]+\/([a-z\d-]+)\/(?:([^\s/]+): )?.*\[lockwarden /;

/**
 * Restores the lock's namespace and name, or returns `line` itself if its keys agree. The writer's pod cannot be restored, so it becomes
 * null.
 */
export function withOwnKeys(line: JsonObject): JsonObject {
  const { lockNamespace, lockName, detail, namespace, name, pod, instance, requester } = line;
  const [, toldNamespace, toldName] = lockInDetail.exec(asText(detail)) ?? [];
  const own = {
    namespace: asText(lockNamespace) || (toldNamespace ?? namespace),
    name: asText(lockName) || (toldName ?? name),
  };
  // A replica is the writer only when it frees a lock, which it does as its own ServiceAccount.
  const namesReplica = asText(pod) !== '' && pod === instance && !asText(requester).endsWith(':lockwarden');
  if (own.namespace === namespace && own.name === name && !namesReplica) return line;
  return { ...line, ...own, pod: null };
}
