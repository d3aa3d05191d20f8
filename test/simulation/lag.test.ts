/** A replica whose watches are behind does not know what the others have checked. */
import { expect, test } from 'vitest';
import { caBundlesOf } from '../../src/certificates/observed-bundle.ts';
import { leaseDialects } from './dialects.ts';
import { inject } from './faults.ts';
import { Stage } from './habits/stage.ts';
import type { Replica } from './replica.ts';
import { play } from './scenario.ts';

const dialects = leaseDialects.filter(
  ({ release }) => release === 'empty holder' || release === 'no holder and times',
);

test.for(dialects)(
  'a lock of $recording that was deleted, taken back and released is free once a watch shows that',
  (dialect) =>
    play(
      async ({ cluster }) => {
        const stage = new Stage(cluster, 'team', 'a handover after a deletion');
        stage.dialect = dialect;
        const holder = stage.pod();
        const thief = stage.pod();
        const next = stage.pod();
        await stage.hold(holder, holder.name, 'passes');
        const [one, other] = cluster.replicas as [Replica, Replica];
        cluster.service.pinned = one;
        await stage.delete(thief, 'warns of the reservation');
        cluster.protection.disturb(10_000);
        for (const watch of cluster.network.watches) watch.hold(10_000);
        cluster.service.pinned = other;
        await stage.hold(holder, holder.name, 'passes');
        await stage.wait(2_000);
        await stage.release(holder, 'passes');
        cluster.service.pinned = one;
        // A thief can make a lock look like this, and no watch has shown that the holder was back (C3).
        await stage.hold(next, next.name, 'rejects for PrematureRecreation');
        await stage.wait(10_000);
        await stage.hold(next, next.name, 'passes');
      },
      { seed: 1 + dialects.indexOf(dialect) },
    ),
);

test('a new leader whose watches are behind does not drop the CA that is in use', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const old = scenario.leader;
      const follower = cluster.replicas.find((each) => each !== old)!;
      const first = scenario.authority?.current?.certificate.pem;
      cluster.protection.disturb(90_000);
      for (const watch of cluster.network.watches) if (watch.process === follower.process) watch.hold(90_000);
      inject(cluster, 'the Secret is lost', 0);
      await scenario.within(
        40_000,
        'a new CA is in use',
        () => ![first, undefined].includes(scenario.authority?.current?.certificate.pem),
      );
      const current = scenario.authority!.current!.certificate.pem;
      const written: string[] = [];
      cluster.api.etcd.listen(({ object }) => written.push(...(caBundlesOf(object) ?? [])));
      old.stop();
      await scenario.within(10_000, 'the other replica leads', () => follower.leads);
      await scenario.wait(2_000);
      expect(written.filter((bundle) => !bundle.includes(current))).toHaveLength(0);
    },
    { replicas: 2 },
  ));
