/** Opens a connection to a port of a pod through the API server, like `kubectl port-forward`. */
import type { RequestOptions } from 'node:https';
import { Duplex, PassThrough, Writable } from 'node:stream';
import type { KubeConfig } from '@kubernetes/client-node';
// PortForward is imported from its own file, so that commands without a port-forward need not load a WebSocket library.
import { PortForward } from '@kubernetes/client-node/dist/portforward.js';
import { createAgent, throughAgent } from '../../kube-client/agent.ts';
import { RequestDeadline } from '../../kube-client/deadline.ts';
import { KubeError, networkMessageOf, throughProxy } from '../../kube-client/errors.ts';
import { objectAt } from '../../general/json.ts';

interface PortForwardTarget {
  readonly namespace: string;
  readonly pod: string;
  readonly port: number;
}

/** The part of client-node's WebSocket that is used. */
interface Tunnel {
  onclose: (() => void) | null;
  close(): void;
}

/** LIMIT: the API server only has to reach the pod's kubelet, which takes milliseconds. */
const timeoutMs = 10_000;

/**
 * Opens a stream to a port of a pod. Closing either end closes both.
 *
 * @throws KubeError if the API server rejects the request, or does not answer
 */
export async function openPortForward(config: KubeConfig, target: PortForwardTarget): Promise<Duplex> {
  const toPod = new PassThrough();
  const fromPod = new PassThrough();
  // @ts-expect-error -- Node documents a pair of its own streams, but its types name only a pair of web streams
  const socket = Duplex.from({ writable: toPod, readable: fromPod });
  // An error before the caller has added a listener must not crash the process. The caller then finds the stream destroyed.
  socket.on('error', () => undefined);
  // The kubelet reports errors, such as a closed port, on this channel. Its first message holds only the port number.
  const errors = new Writable({
    write: (chunk: Buffer, _encoding, done) => {
      const message = chunk.toString().trim();
      if (message !== '') socket.destroy(new Error(message));
      done();
    },
  });
  const { namespace, pod, port } = target;
  const deadline = new RequestDeadline();
  const forward = new PortForward(withOwnAgent(config, deadline.signal));
  const route = throughProxy(config.getCurrentCluster()?.proxyUrl);
  deadline.setTimeout(`the API server did not begin a port-forward${route}`, timeoutMs);
  try {
    const opening = forward.portForward(namespace, encodeURIComponent(pod), [port], fromPod, errors, toPod);
    const tunnel = (await deadline.race(opening)) as unknown as Tunnel;
    tunnel.onclose = () => fromPod.end();
    return socket.on('close', () => tunnel.close());
  } catch (error) {
    socket.destroy();
    throw error instanceof KubeError ? error : forwardError(pod, error);
  } finally {
    deadline.dispose();
  }
}

/** The part of a KubeConfig that a port-forward reads, so that it connects as requests do. */
function withOwnAgent(config: KubeConfig, signal: AbortSignal): KubeConfig {
  const cluster = config.getCurrentCluster();
  const agent = createAgent({ server: new URL(cluster?.server ?? ''), proxyUrl: cluster?.proxyUrl });
  const applyToHTTPSOptions = async (options: RequestOptions): Promise<void> => {
    await config.applyToHTTPSOptions(options);
    Object.assign(options, throughAgent(options, agent, signal));
  };
  return { getCurrentCluster: () => cluster, applyToHTTPSOptions } as KubeConfig;
}

/** Turns the error of a port-forward into a KubeError. It adds advice for a 403, because client-node's message has only the HTTP status. */
function forwardError(pod: string, cause: unknown): KubeError {
  const why = networkMessageOf(objectAt(cause)['message'] ?? cause);
  const isForbidden = why === 'Unexpected server response: 403';
  const advice = isForbidden ? '; it needs `get` and `create` on `pods/portforward`' : '';
  return new KubeError('unreachable', `port-forward to the pod \`${pod}\` failed: ${why}${advice}`, {
    cause,
  });
}
