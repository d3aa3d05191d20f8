/** Unmodified election libraries whose leaders were there before lockwarden, so that it has never seen their tokens. */
import { beforeAll, expect, test } from 'vitest';

import { Namespace } from '../support/kube-client/cluster.ts';
import { createTeam, protect, startCluster, stopCluster } from './cluster.ts';
import { Election } from './election.ts';
import { attemptMs, theft } from './incidents.ts';
import { buildPrograms } from './programs.ts';
import type { Scene } from './scene.ts';
import { resourcesOf, variants } from './variants.ts';

const scenes = new Map<string, Scene>();

beforeAll(async () => {
  const programs = await buildPrograms();
  const bare = await startCluster();
  const elections = new AsyncDisposableStack();
  const starts = variants.map(async ([client, lockType]) => {
    const team = await createTeam(bare);
    const { binary, command } = programs[client];
    const program = { binary, command: [...command, `--lock-type=${lockType}`], releaseOnCancel: true };
    const election = elections.use(new Election(team, program));
    await election.scaleTo(2);
    const locks = new Namespace(bare.client, team.name);
    return [`${client} ${lockType}`, { team, locks, resources: resourcesOf[lockType], election }] as const;
  });
  const started = await Promise.all(starts);
  const cluster = await protect(bare);
  for (const [name, scene] of started) scenes.set(name, { ...scene, cluster });
  return async () => {
    await elections.disposeAsync();
    await stopCluster(cluster);
  };
});

test.concurrent.for(variants)(
  '%s on %s keeps its lock, and hands it over without a rejection',
  async ([client, lockType], { annotate, onTestFailed }) => {
    const scene = scenes.get(`${client} ${lockType}`)!;
    const { cluster, team, election, resources } = scene;
    onTestFailed(() => console.error(`${client} on ${lockType}\n${election.lastLines}`));
    await theft(scene);

    const leader = await election.untilLeader();
    await leader.process.stop();
    const stoppedMs = Date.now();
    const waitMs = (await election.untilLeader()).fromMs - stoppedMs;
    await annotate(`a new leader ${waitMs} ms after the stop`);

    const rejected = cluster.lockwarden.rejections().filter(({ namespace }) => namespace === team.name);
    expect(rejected).toHaveLength(resources.length);
    // Python's elector cannot release a lock.
    if (client !== 'Python') expect(waitMs).toBeLessThan(attemptMs);
  },
);
