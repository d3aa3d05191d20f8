/** Starts and stops the components of a replica. Each belongs to one group, and the groups give the order. */
import type { Logger } from '../../runtime/ports.ts';
import type { LeaderTask } from '../../election/leader-task.ts';

/** The groups start from top to bottom, and stop from bottom to top. */
const groups = [
  // The ports open first, so that /readyz can explain a start that hangs.
  'process',
  // Watches and writers run until the last review is answered, and then store what they still hold.
  'background',
  // Grouped rejections are reported before the writers of Events and of the summary stop.
  'reporting',
  // The replica leads, renews the heartbeat and answers calls.
  'service',
  // Self-checks stop first, because they would take the shutdown for a fault.
  'checks',
] as const;

type Group = (typeof groups)[number];

export interface ReplicaComponent {
  /** The next component starts once the result has resolved. */
  start?(stopping: AbortSignal): unknown;
  /** Stops the component, and is also called if it has not started. `hurry` aborts at a second SIGTERM or SIGINT. */
  stop?(hurry: AbortSignal): unknown;
}

export class ComponentLifecycleManager {
  readonly leaderTasks: LeaderTask[] = [];
  readonly #groups = new Map<Group, ReplicaComponent[]>(groups.map((group) => [group, []]));

  readonly add = <T extends ReplicaComponent>(group: Group, component: T): T => {
    this.#groups.get(group)?.push(component);
    return component;
  };

  /** Adds a task that runs while this replica leads. */
  readonly lead = <T extends LeaderTask>(task: T): T => {
    this.leaderTasks.push(task);
    return task;
  };

  /** The members of a group start in the order in which they were added. */
  async start(stopping: AbortSignal): Promise<void> {
    for (const each of [...this.#groups.values()].flat()) if (!stopping.aborted) await each.start?.(stopping);
  }

  /**
   * Stops the groups in turn, and the members of each together. After `deadline`, the remaining groups are stopped without waiting for
   * them. @throws the first error of a component, after all others have stopped. Each error is logged, and the process exits with 1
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
