/** Waits for the new pods. `kubectl rollout status` would wait ten minutes for pods that cannot start, and name no reason. */
import type { KubeClient } from '../../kube-client/client.ts';
import { isPermanentRejection, KubeError } from '../../kube-client/errors.ts';
import type { MonotonicClock } from '../../runtime/ports.ts';
import { readProgress, type Progress } from '../../inspect/cluster/reading/rollout.ts';
import { obstacleOf, type Obstacle } from '../../inspect/cluster/checks/pod-obstacles.ts';

interface Environment {
  readonly client: KubeClient;
  readonly clock: MonotonicClock;
  readonly sleep: (ms: number) => Promise<unknown>;
  readonly say: (line: string) => void;
}

const pollMs = 1_000;
/** LIMIT: the first probes of a healthy replica fail too, but it is ready within this time. */
const startMs = 20_000;
/** LIMIT: the kubelet tries to pull or start a container three times in about 30 s. */
const errorMs = 45_000;
/** LIMIT: an autoscaler adds a node, and that pulls the image, within some minutes. */
const stalledMs = 360_000;

/**
 * Waits for the rollout, and reports its progress. Resolves to null once all pods are new and ready, or to the obstacle that has lasted too
 * long.
 * @throws KubeError if a read is rejected
 */
export async function awaitRollout(namespace: string, environment: Environment): Promise<Obstacle | null> {
  const { client, clock, sleep, say } = environment;
  const said = new Set<string>();
  let mostReady = 0;
  let advancedAt = clock.monotonicMs();
  let errorFreeAt = advancedAt;
  for (;;) {
    const { isDone, ready, obstacle } = await readProgress(client, namespace).catch(unknownProgress);
    if (isDone) return null;
    const now = clock.monotonicMs();
    if (ready > mostReady) {
      mostReady = ready;
      advancedAt = now;
    }
    if (obstacle?.isError !== true) errorFreeAt = now;
    if (now - errorFreeAt >= errorMs || now - advancedAt >= stalledMs)
      return (
        obstacle ?? obstacleOf(null, { isError: false }, 'no further pod has become ready for six minutes')
      );
    const line = obstacle === null ? `New pods that are ready: ${mostReady}` : `Waiting: ${obstacle.reason}`;
    const isUsual = obstacle?.isProbe === true && now - advancedAt < startMs;
    if (!isUsual && !said.has(line)) {
      say(line);
      said.add(line);
    }
    await sleep(pollMs);
  }
}

function unknownProgress(error: unknown): Progress {
  if (!(error instanceof KubeError) || isPermanentRejection(error)) throw error;
  return { isDone: false, ready: 0, obstacle: obstacleOf(null, { isError: false }, error.message) };
}
