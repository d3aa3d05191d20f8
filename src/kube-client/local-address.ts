/** Finds the local IP address that connects to the API server: the best guess for how the API server can reach this machine. */
import { once } from 'node:events';
import { connect } from 'node:net';
import type { KubeConfig } from '@kubernetes/client-node';
import { usageError } from '../runtime/errors.ts';
import { kubeErrorFromNetwork, KubeError, redactUrlCredentials } from './errors.ts';
import { hostAndPortOf } from './proxy.ts';

/** LIMIT: connecting takes milliseconds within a data centre, but a firewall that drops packets never answers. */
const timeoutMs = 5_000;

/** @throws LockwardenError `UsageInvalid` if the cluster is behind a proxy; KubeError if it is unreachable */
export async function findLocalAddress(config: KubeConfig): Promise<string> {
  const { server = '', proxyUrl } = config.getCurrentCluster() ?? {};
  if (proxyUrl !== undefined) {
    throw usageError(
      `the cluster is reached through the proxy \`${redactUrlCredentials(proxyUrl)}\`, so its route to this machine is unknown; give --webhook-url`,
    );
  }
  const { host, port } = hostAndPortOf(new URL(server));
  const socket = connect({ host, port: Number(port), timeout: timeoutMs });
  const silence = `the API server at \`${server}\` did not answer within ${timeoutMs} ms`;
  socket.once('timeout', () => socket.destroy(new KubeError('timeout', silence)));
  try {
    await once(socket, 'connect');
    return socket.localAddress ?? '';
  } catch (error) {
    throw kubeErrorFromNetwork(error, server);
  } finally {
    socket.destroy();
  }
}
