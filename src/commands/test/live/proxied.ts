/** Finds out whether an actor's identity reaches the API server. A proxy that logs people in may reject it, or put its own in its place. */
import type { KubeClient } from '../../../kube-client/client.ts';
import { KubeError } from '../../../kube-client/errors.ts';
import { readOwnUserInfo } from '../../../kube-client/own-user.ts';
import { LockwardenError, systemErrorCodeOf } from '../../../runtime/errors.ts';
import { pollUntil } from '../../../runtime/until.ts';
import type { Principal } from '../test-case.ts';

/** LIMIT: an API server knows a new token within moments. */
const identityTimeoutMs = 5_000;

/** The error for a proxy that keeps an actor's identity from the API server. It ends the whole run, because every suite would meet it. */
export class ProxyObstacle extends LockwardenError {
  constructor(server: string, what: string) {
    super(
      'ScenarioFailed',
      `\`${server}\` ${what}, so it is probably a proxy with logins of its own, such as Rancher or Teleport; give a --context that reaches the API server directly, or run the tests without --cluster`,
    );
  }
}

/**
 * Waits until the API server takes `client` for the user or ServiceAccount `as`.
 * @throws ProxyObstacle, or a KubeError that has another cause
 */
export async function requireIdentity(client: KubeClient, as: Principal, signal: AbortSignal): Promise<void> {
  const isAccount = as.kind === 'account';
  const wanted = isAccount ? `system:serviceaccount:${as.namespace}:${as.name}` : as.name;
  const check = () =>
    readOwnUserInfo(client, signal).catch((error: unknown) => {
      if (error instanceof KubeError && isWorthRetrying(error)) return null;
      throw error;
    });
  const wait = { what: `the API server knows \`${wanted}\``, timeoutMs: identityTimeoutMs, signal };
  const { name } = await pollUntil(check, wait).catch((error: unknown) => {
    if (!isAccount || !(error instanceof LockwardenError || isLoginRejected(error))) throw error;
    throw new ProxyObstacle(client.server, 'accepts your login, but not the token of a ServiceAccount');
  });
  if (name !== wanted) throw new ProxyObstacle(client.server, `takes a test’s actor for \`${name}\``);
}

/**
 * Whether an error may go away, and so is retried: the API server's own 401, or a reset, with which a proxy may also demand a client
 * certificate.
 */
function isWorthRetrying({ reason, cause }: KubeError): boolean {
  return reason === 'Unauthorized' || ['ECONNRESET', 'EPIPE'].includes(systemErrorCodeOf(cause) ?? '');
}

function isLoginRejected(error: unknown): boolean {
  if (!(error instanceof KubeError)) return false;
  if (error.missing !== null) return error.missing.user === 'system:anonymous';
  const isAlert = /^ERR_SSL_.*ALERT/.test(systemErrorCodeOf(error.cause) ?? '');
  return isAlert || ['unauthorized', 'forbidden', 'invalid', 'malformed'].includes(error.kind);
}
