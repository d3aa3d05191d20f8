/** One of two API servers fails. The invariants in checks/api-servers.ts are checked meanwhile. */
import { expect, test } from 'vitest';
import { bypassMessage } from '../../src/features/bypasses/bypass.ts';
import { exposures, type ApiNode, type Exposure } from './api-node.ts';
import { inject, type FaultName } from './faults.ts';
import { play, type Scenario } from './scenario.ts';
import { steal, type Trick } from './thief.ts';
import { controller, slowTiming, type Workload } from './workload.ts';

const faultMs = 60_000;

interface Fault {
  readonly scenario: Scenario;
  readonly well: ApiNode;
  readonly failing: ApiNode;
  readonly workload: Workload;
  /** Resolves to whether the thief got the lock. */
  readonly stealThrough: (node: ApiNode, trick: Trick, victim?: Workload) => Promise<boolean>;
}

interface Setting {
  /** The API server to which the replicas are connected when the fault begins. */
  readonly connectedTo: 'well' | 'failing';
  readonly exposure?: Exposure;
}

/** Plays `script` 31 seconds after the fault has begun. Afterwards all must be well again. */
function playFault(
  name: FaultName,
  { connectedTo, exposure = 'each has an address' }: Setting,
  script: (fault: Fault) => Promise<void>,
): Promise<void> {
  return play(
    async (scenario) => {
      const { cluster } = scenario;
      const [well, failing] = cluster.nodes as [ApiNode, ApiNode];
      inject(cluster, 'one API server restarts', 12_000, { node: connectedTo === 'well' ? failing : well });
      await scenario.wait(12_000);
      await scenario.within(45_000, 'all is well', () => cluster.protection.isCalm);
      const workload = await scenario.addWorkload({ timing: slowTiming });
      await scenario.wait(5_000);
      inject(cluster, name, faultMs, { node: failing });
      await scenario.wait(31_000);
      const stealThrough = (node: ApiNode, trick: Trick, victim = workload): Promise<boolean> =>
        steal(cluster, victim, trick, victim.spec.dialect, { node });
      await script({ scenario, well, failing, workload, stealThrough });
      await scenario.within(faultMs + 45_000, 'all is well', () => cluster.protection.isCalm, 500);
    },
    { replicas: 2, nodes: 2, exposure },
  );
}

test.for(exposures)('the stand-in protects an API server that cannot reach the webhook, if %s', (exposure) =>
  playFault('one API server cannot reach the webhook', { connectedTo: 'well', exposure }, async (fault) => {
    const { scenario, failing, workload, stealThrough } = fault;
    const { leaders } = workload;
    expect(scenario.leader.protectionOf(workload.lock).state).not.toBe('Enforcing');
    expect(await stealThrough(failing, 'takes the lock')).toBe(false);
    await workload.ledgerOf('Lease').nextRenewal();
    await scenario.wait(500);
    expect(workload.leaders).toEqual(leaders);
    // The stand-in cannot stop a theft in two steps.
    await stealThrough(failing, 'releases it for the holder');
    await scenario.within(30_000, 'the theft is reported', () => scenario.logged(bypassMessage).length > 0);
  }),
);

test('a new lock is protected while the API server of the watches is cut off from etcd', () =>
  playFault(
    'one API server is cut off from etcd',
    { connectedTo: 'failing' },
    async ({ scenario, well, stealThrough }) => {
      const young = await scenario.addWorkload(controller('billing'));
      await scenario.wait(3_000);
      for (const trick of [
        'releases it for the holder',
        'cuts the lease to one second',
        'deletes the lock',
      ] as const)
        expect(await stealThrough(well, trick, young), trick).toBe(false);
    },
  ));

test('a wrong clock of one API server is a gap, and does not delay the next leader', () =>
  playFault(
    'the clock of one API server is wrong',
    { connectedTo: 'well' },
    async ({ scenario, workload }) => {
      expect(scenario.leader.protectionOf(workload.lock).state).not.toBe('Enforcing');
      for (const pod of workload.leaders) pod.kill();
      await scenario.within(25_000, 'another candidate leads', () => workload.leaders.length > 0);
    },
  ));

test('no theft passes through an API server whose cache is a lease behind', () =>
  playFault(
    'the cache of one API server lags',
    { connectedTo: 'failing' },
    async ({ failing, stealThrough }) => {
      for (const trick of ['takes the lock', 'releases it for the holder', 'deletes the lock'] as const)
        expect(await stealThrough(failing, trick), trick).toBe(false);
    },
  ));
