/** Starts and stops the components of a replica. Each component belongs to one group, and the groups give the order. */
import type { Logger } from '../../runtime/ports.ts';
import type { LeaderTask } from '../../election/leader-task.ts';

/** The groups of a replica's components. They start in the listed order, and stop in the reverse order. */
const groups = [
  // The replica's ports open first, so that `/readyz` can explain a startup that hangs.
  'ports',
  'client',
  // Watches and background writers keep running until the last admission request is answered. Then they flush what they have not yet
  // written.
  'background',
  // The reporter of rejections stops before the background writers, so that the rejections that it has batched still reach Events and the
  // summary ConfigMap.
  'reporting',
  // The components that put the replica in service: the leader election, the heartbeat Lease that keeps the stand-in inactive, and the
  // draining of the webhook.
  'service',
  // The replica's self-checks stop first, because they would mistake the shutdown for a fault.
  'checks',
] as const;

type Group = (typeof groups)[number];

export interface ReplicaComponent {
  /** If starting the component returns a promise, the next component starts only after it has resolved. */
  start?(stopping: AbortSignal): unknown;
  /** Stops the component, and is called even if it was never started. `hurry` aborts at a second SIGTERM or SIGINT. */
  stop?(hurry: AbortSignal): unknown;
}

export class ComponentLifecycleManager {
  readonly leaderTasks: LeaderTask[] = [];
  readonly #groups = new Map<Group, ReplicaComponent[]>(groups.map((group) => [group, []]));

  readonly add = <T extends ReplicaComponent>(group: Group, component: T): T => {
    this.#groups.get(group)?.push(component);
    return component;
  };

  readonly lead = <T extends LeaderTask>(task: T): T => {
    this.leaderTasks.push(task);
    return task;
  };

  async start(stopping: AbortSignal): Promise<void> {
    for (const each of [...this.#groups.values()].flat()) if (!stopping.aborted) await each.start?.(stopping);
  }

  /**
   * Stops the groups of components in reverse order, and the components of each group concurrently. After `deadline`, the remaining groups
   * are stopped without waiting for them.
   * @throws the first error of any component, after all others have stopped. Each error is logged, and the process exits with 1
   */
  async stop(hurry: AbortSignal, deadline: Promise<unknown>, logger: Logger): Promise<void> {
    const errors: unknown[] = [];
    const stopOne = async (component: ReplicaComponent): Promise<void> => {
      try {
        await component.stop?.(hurry);
      } catch (error) {
        logger.error({ err: error }, 'component not stopped');
        errors.push(error);
      }
    };
    for (const members of [...this.#groups.values()].reverse())
      await Promise.race([Promise.all(members.map(stopOne)), deadline]);
    if (errors.length > 0) throw errors[0];
  }
}
