/** A connection to a port of a pod, through the API server, as `kubectl port-forward` makes one. */
import { Duplex, PassThrough, Writable } from 'node:stream';
import type { KubeConfig } from '@kubernetes/client-node';
// Imported from its own file, so that other commands need not load a library for WebSockets.
import { PortForward } from '@kubernetes/client-node/dist/portforward.js';
import { messageOf } from '../runtime/errors.ts';
import { RequestDeadline } from './deadline.ts';
import { KubeError } from './errors.ts';
import { objectAt } from '../core/locks/json.ts';

export interface ForwardTarget {
  readonly namespace: string;
  readonly pod: string;
  readonly port: number;
}

/** The parts of client-node's WebSocket that are used. */
interface Tunnel {
  onclose: (() => void) | null;
  close(): void;
}

/** LIMIT: an API server asks the kubelet of the pod's node, which is a matter of milliseconds. */
const timeoutMs = 10_000;

/**
 * Opens a duplex stream to the pod's port. Closing either side closes both.
 *
 * @throws KubeError if the API server rejects, or does not answer
 */
export async function openPortForward(config: KubeConfig, target: ForwardTarget): Promise<Duplex> {
  const [toPod, fromPod] = [new PassThrough(), new PassThrough()];
  const socket = Duplex.from({ writable: toPod, readable: fromPod });
  // An error may occur before the caller listens. The caller then finds the stream destroyed.
  socket.on('error', () => undefined);
  // The kubelet reports errors on this channel, such as a closed port. Its first message contains only the port.
  const errors = new Writable({
    write: (chunk: Buffer, _encoding, done) => {
      const message = chunk.toString().trim();
      if (message !== '') socket.destroy(new Error(message));
      done();
    },
  });
  const { namespace, pod, port } = target;
  const forward = new PortForward(config);
  const deadline = new RequestDeadline();
  deadline.setTimeout('the API server did not begin a port-forward', timeoutMs);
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

/** client-node rejects with an event whose message contains only the HTTP status. */
function forwardError(pod: string, cause: unknown): KubeError {
  const why = messageOf(objectAt(cause)['message'] ?? cause);
  const advice = why.includes('403') ? '; it needs `get` and `create` on `pods/portforward`' : '';
  return new KubeError('unreachable', `port-forward to the pod \`${pod}\` failed: ${why}${advice}`, {
    cause,
  });
}
