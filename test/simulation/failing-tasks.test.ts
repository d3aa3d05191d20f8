/** Conditions and metrics stop claiming protection while any replica lacks what it needs, and claim it again afterwards. */
import { expect, test } from 'vitest';
import { listAt, textAt } from '../../src/general/json.ts';
import { replicasConfigMapName, readReplicaReports } from '../../src/webhook/replica/presence.ts';
import { Stage } from './habits/stage.ts';
import { play, type Scenario } from './scenario.ts';

/** Begins a fault, and returns the function that ends it. */
type Fault = (scenario: Scenario) => () => void;

const followerOf = ({ cluster }: Scenario) => cluster.replicas.find(({ leads }) => !leads)!.process;

const requestsHang: Fault = (scenario) => {
  const { network } = scenario.cluster;
  const follower = followerOf(scenario);
  const { onSend } = network;
  network.onSend = (peer, request) => (peer.process === follower ? 3_600_000 : onSend(peer, request));
  return () => (network.onSend = onSend);
};

const cacheStandsStill: Fault = ({ cluster }) => {
  const { cache } = cluster.nodes[0]!.api;
  cache.standStill(['Lease']);
  return () => cache.catchUp();
};

/** The API server accepts the follower's watches, and then sends an error. */
const watchBreaks =
  (path: string): Fault =>
  (scenario) => {
    const { watches } = scenario.cluster.network;
    const follower = followerOf(scenario);
    const add = watches.add.bind(watches);
    const isHit = (watch: Parameters<typeof add>[0]) =>
      watch.process === follower && watch.path.endsWith(path);
    watches.add = (watch) => {
      if (!isHit(watch)) return add(watch);
      watch.send({ type: 'ERROR', object: { kind: 'Status', code: 500, message: 'no cache' } });
      return watches;
    };
    for (const watch of [...watches].filter(isHit)) watch.reset();
    return () => (watches.add = add);
  };

async function claimsOf({ cluster, leader }: Scenario) {
  const conditions = listAt(cluster.api.etcd.get('LockPolicy', 'team', 'rules'), 'status', 'conditions');
  const enforcing = conditions.find((each) => textAt(each, 'type') === 'Enforcing');
  const { values } = await leader.metrics.registry.getSingleMetric('lockwarden_locks_by_protection')!.get();
  return {
    condition: `${textAt(enforcing, 'status')} ${textAt(enforcing, 'reason')}`,
    protectedLocks: values.find(({ labels }) => labels['state'] === 'Enforcing')?.value,
  };
}

const intact = { condition: 'True Enforcing', protectedLocks: 1 };
const partial = { condition: 'False Partial', protectedLocks: 0 };
const unknown = { condition: 'Unknown ReplicaFails', protectedLocks: undefined };

test.for([
  ['a replica answers calls, but its own requests hang', requestsHang, unknown, ['PolicyWatch']],
  ['the watch of Leases stays behind', cacheStandsStill, partial, []],
  [
    'a watch of shared facts breaks each time it opens',
    watchBreaks('-system/configmaps'),
    partial,
    ['FactWatch'],
  ],
  ['a watch of policies breaks each time it opens', watchBreaks('/lockpolicies'), unknown, ['PolicyWatch']],
] as const)('protection is not claimed while %s', ([, begin, claims, tasks]) =>
  play(
    async (scenario) => {
      const stage = new Stage(scenario.cluster, 'team', 'a failing task');
      stage.leaseMs = 600_000;
      await stage.applyPolicy({});
      await stage.hold(stage.pod('holder'), 'holder', 'passes');
      await scenario.wait(10_000);
      expect(await claimsOf(scenario)).toEqual(intact);

      scenario.cluster.protection.disturb(200_000);
      const end = begin(scenario);
      await scenario.wait(30_000);
      expect(await claimsOf(scenario)).toEqual(claims);
      const stored = readReplicaReports(scenario.own('ConfigMap', replicasConfigMapName)).flatMap(
        ({ failures }) => failures ?? [],
      );
      expect(stored.map(({ task }) => task)).toEqual(expect.arrayContaining([...tasks]));

      end();
      await scenario.wait(60_000);
      expect(await claimsOf(scenario)).toEqual(intact);
    },
    { replicas: 2 },
  ),
);
