/** Unmodified election libraries, on each kind of lock that they support. */
import { beforeAll, expect, test } from 'vitest';

import { kindOfResource } from '../../src/core/lock.ts';
import { readLock } from '../../src/core/locks/registry.ts';
import { lockRecordOf } from '../../src/core/time/stamps.ts';
import { Namespace } from '../support/kube-client/cluster.ts';
import { createTeam, protect, startCluster, stopCluster, type ProtectedCluster } from './cluster.ts';
import { Election, lockName, times } from './election.ts';
import {
  crash,
  deletion,
  earlyRelease,
  forcedReleaseAfterDeletion,
  releaseOfDeadHolder,
  theft,
  type Incident,
} from './incidents.ts';
import { buildPrograms, type Client, type Program } from './programs.ts';
import { untilPresentAndRenewed, type Scene } from './scene.ts';
import { resourcesOf, variants, type LockType } from './variants.ts';

let programs: Record<Client, Program>;
let cluster: ProtectedCluster;

beforeAll(async () => {
  programs = await buildPrograms();
  cluster = await protect(await startCluster());
  return () => stopCluster(cluster);
});

test.concurrent.for(variants)(
  '%s on %s never has two leaders, and takes a released lock at once',
  async ([client, lockType], { annotate, onTestFailed }) => {
    const team = await createTeam(cluster);
    const { binary, command } = programs[client];
    await using election = new Election(team, { binary, command: [...command, `--lock-type=${lockType}`] });
    const locks = new Namespace(cluster.client, team.name);
    const scene = { cluster, team, locks, resources: resourcesOf[lockType], election };
    onTestFailed(() => console.error(`${client} on ${lockType}\n${logsOf(scene)}`));
    for (const incident of incidentsOf(lockType)) {
      await election.scaleTo(3);
      await untilPresentAndRenewed(scene);
      await annotate(`${incident.name}: ${await incident(scene)}`);
      await expectHealthy(scene);
    }
  },
);

function incidentsOf(lockType: LockType): Incident[] {
  const common = [theft, deletion, crash, releaseOfDeadHolder, forcedReleaseAfterDeletion];
  return lockType === 'leases' ? [...common, earlyRelease] : common;
}

/** No terms have overlapped, and the leader renews its whole lease, not the one second that a release leaves. */
async function expectHealthy(scene: Scene): Promise<void> {
  const { election, locks, resources } = scene;
  await untilPresentAndRenewed(scene);
  const { terms, leaders, running } = election;
  const early = terms.filter(({ fromMs }, index) => fromMs < (terms[index - 1]?.toMs ?? 0));
  expect(
    early.map(({ pod }) => pod),
    'pods that led beside another',
  ).toEqual([]);
  expect(running.length, 'running candidates').toBeGreaterThanOrEqual(2);
  const held = { holder: leaders[0]?.process.identity, leaseDurationMs: times.leaseDurationMs };
  for (const resource of resources) {
    const state = readLock(kindOfResource(resource)!, await locks.get(resource, lockName));
    expect(lockRecordOf(state)).toMatchObject(held);
  }
}

function logsOf({ team, election }: Scene): string {
  const lines = cluster.lockwarden.output.split('\n').filter((line) => line.includes(team.name));
  return `${election.lastLines}\nlockwarden:\n${lines.slice(-10).join('\n')}`;
}
