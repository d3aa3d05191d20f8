/**
 * Impersonates a user, and checks that the API server sees that user. A proxy with logins of its own may drop the headers, so that requests
 * arrive as the person who is logged in.
 */
import type { KubeConfig } from '@kubernetes/client-node';
import { quoteUntrustedText } from '../core/message.ts';
import { createKubeClient, type Impersonation, type KubeClient } from './client.ts';
import { KubeError } from './errors.ts';
import { readOwnUsername } from './own-user.ts';

/**
 * Calls `use` with a client that the API server takes for the impersonated user, and then closes it.
 *
 * @throws KubeError, of the kind `forbidden` if the API server takes the client for somebody else
 */
export async function withImpersonation<T>(
  config: KubeConfig,
  impersonate: Impersonation,
  use: (client: KubeClient) => Promise<T>,
): Promise<T> {
  using client = createKubeClient(config, { impersonate });
  await requireUser(client, impersonate.user);
  return await use(client);
}

async function requireUser(client: KubeClient, user: string): Promise<void> {
  const answered = await readOwnUsername(client).catch((error: unknown) => {
    // This denial shows that the headers arrive. Constrained impersonation may still allow the other requests.
    if (error instanceof KubeError && error.missing?.verb === 'impersonate') return user;
    throw error;
  });
  if (answered === user) return;
  throw new KubeError(
    'forbidden',
    `the API server answered as ${quoteUntrustedText(answered)}, so a proxy probably drops the impersonation; give a --context that reaches the API server directly`,
  );
}
