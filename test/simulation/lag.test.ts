/** A replica whose watches are behind does not know what the others have judged. */
import { test } from 'vitest';
import { Stage } from './habits/stage.ts';
import { play } from './scenario.ts';

test.for([1, 2, 3, 4])('seed %i: a lock that was deleted, taken back and released is free', (seed) =>
  play(
    async ({ cluster }) => {
      const stage = new Stage(cluster, 'team', 'a handover after a deletion');
      const [holder, thief, next] = [stage.pod(), stage.pod(), stage.pod()];
      await stage.hold(holder, holder.name, 'passes');
      await stage.delete(thief, 'passes');
      cluster.protection.disturb(10_000);
      for (const watch of cluster.network.watches) watch.hold(10_000);
      await stage.hold(holder, holder.name, 'passes');
      await stage.wait(2_000);
      await stage.release(holder, 'passes');
      await stage.hold(next, next.name, 'passes');
    },
    { seed },
  ),
);
