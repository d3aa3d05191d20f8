/**
 * Programs that use locks otherwise than for an ordinary election (docs/reference/rules.md). Their steps reach different replicas, and replicas
 * are replaced meanwhile, so each habit also needs the facts that replicas share.
 */
import type { Cluster } from '../cluster.ts';
import { ofHolders } from './holders.ts';
import { ofLockouts } from './lockouts.ts';
import { ofPolicies } from './policies.ts';
import { ofRecords } from './records.ts';
import { Stage } from './stage.ts';

export type Habits = Readonly<Record<string, (stage: Stage) => Promise<void>>>;

/** Starts each habit at a random time, in a namespace of its own. */
export function followHabits(cluster: Cluster): readonly Promise<void>[] {
  const { scheduler, random } = cluster;
  return Object.entries({ ...ofHolders, ...ofRecords, ...ofPolicies, ...ofLockouts }).map(
    async ([habit, follow], index) => {
      await scheduler.wait(random.between(0, 70_000));
      await follow(new Stage(cluster, `habit-${index}`, habit));
    },
  );
}
