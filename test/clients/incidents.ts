/** What each client meets. An incident begins with a leader and two standbys, and resolves to a line for the report. */
import { expect } from 'vitest';

import { createPolicy } from '../integration/support/requests.ts';
import { lastReleaseMs } from './cluster.ts';
import { lockName, times, type Term } from './election.ts';
import { deleteLock, release, reportEnd, steal, untilPresentAndRenewed, type Scene } from './scene.ts';

export type Incident = (scene: Scene) => Promise<string>;

/** LIMIT: with their jitter, the clients try again after at most 2.2 retry periods. */
export const attemptMs = 3 * times.retryPeriodMs;
/** LIMIT: a killed leader's lease lasts at least this long, because it was renewed at the leader's last attempt. */
const leaseLeftMs = times.leaseDurationMs - attemptMs;

export async function theft(scene: Scene): Promise<string> {
  const leader = await scene.election.untilLeader();
  for (const resource of scene.resources)
    expect(await steal(scene, resource, leader.process.identity)).toContain('PrematureTakeover');
  return expectSameLeader(scene, leader);
}

/** The leader is paused until a standby has tried. Otherwise it would often be first, and need no protection. */
export async function deletion(scene: Scene): Promise<string> {
  const leader = await scene.election.untilLeader();
  leader.process.pause();
  await deleteLock(scene);
  leader.process.resume();
  return expectSameLeader(scene, leader);
}

export async function crash({ election }: Scene): Promise<string> {
  const dead = await election.killLeader();
  const waitMs = (await election.untilLeader()).fromMs - dead.toMs;
  expect(waitMs).toBeGreaterThan(leaseLeftMs);
  // A standby needs one attempt to see the last renewal, and one to take the lock.
  expect(waitMs).toBeLessThan(times.leaseDurationMs + 2 * attemptMs);
  return `a new leader ${waitMs} ms after the crash`;
}

export async function releaseOfDeadHolder(scene: Scene): Promise<string> {
  const { election, locks, resources } = scene;
  const contentOf = (resource: string) => ({
    metadata: { labels: { app: 'orders' } },
    ...(resource === 'configmaps' && { data: { checkpoint: '42' } }),
  });
  for (const each of resources) await locks.patch(each, lockName, 'merge', contentOf(each), 'application');
  await untilPresentAndRenewed(scene);
  const dead = await election.killLeader();
  await reportEnd(scene, dead);
  await release(scene);
  const line = await expectPromptLeader(scene, dead);
  for (const each of resources) expect(await locks.get(each, lockName)).toMatchObject(contentOf(each));
  return line;
}

/** The standbys keep running, so they read whatever the command puts in the lock's place. */
export async function forcedReleaseAfterDeletion(scene: Scene): Promise<string> {
  const dead = await scene.election.killLeader();
  await deleteLock(scene);
  await release(scene, '--force');
  return expectPromptLeader(scene, dead);
}

export async function earlyRelease(scene: Scene): Promise<string> {
  const { cluster, team, election } = scene;
  const spec = { match: { names: [lockName] }, deadHolder: { action: 'Release' } };
  await createPolicy(cluster.client, { name: 'failover', namespace: team.name }, spec);
  // lockwarden needs three intervals to learn when a renewal is late.
  for (let count = 0; count < 5; count += 1) await untilPresentAndRenewed(scene);
  const dead = await election.killLeader();
  await reportEnd(scene, dead);
  return expectPromptLeader(scene, dead);
}

async function expectSameLeader(scene: Scene, { pod }: Term): Promise<string> {
  await untilPresentAndRenewed(scene);
  expect(scene.election.leaders.map((each) => each.pod)).toEqual([pod]);
  return 'the leader stays';
}

async function expectPromptLeader({ cluster, team, election }: Scene, dead: Term): Promise<string> {
  const { fromMs } = await election.untilLeader();
  const releasedAtMs = await lastReleaseMs(cluster, team.name);
  expect(releasedAtMs, 'the time of the release').toBeGreaterThan(dead.toMs);
  expect(fromMs - releasedAtMs, 'from the release to the next leader').toBeLessThan(attemptMs);
  expect(fromMs - dead.toMs, 'from the crash to the next leader').toBeLessThan(leaseLeftMs);
  return `a new leader ${fromMs - releasedAtMs} ms after the release`;
}
