/** Runs a replica whose API server is a feed. */
import type { ChildProcess } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { getOrThrow } from '../../../src/kube-client/requests.ts';
import { formatKubeconfig } from '../../../src/sandbox/kubeconfig.ts';
import { webhookConfigurationPlace } from '../../../src/webhook/registration/webhook-configuration.ts';
import type { ConnectedPlane } from '../control-plane.ts';
import { heapMiBOf, limitFor } from '../production.ts';
import { metricOf, startReplica, type ReplicaOptions } from '../replica.ts';
import type { Feed } from './feed.ts';

/** LIMIT: a program compiles its code for the first events. */
const warmUpSeconds = 4;

export interface ReplicaOnFeed {
  readonly process: ChildProcess;
  readonly url: string;
  /** Whether it has done the work that follows its list. */
  readonly isSettled: () => Promise<boolean>;
}

export async function startOnFeed(
  plane: ConnectedPlane,
  feed: Feed,
  { nodeFlags = [], script }: Pick<ReplicaOptions, 'nodeFlags' | 'script'>,
): Promise<ReplicaOnFeed> {
  const kubeconfig = join(dirname(plane.kubeconfig), 'feed-kubeconfig');
  // The feed adds the credentials.
  const cluster = { name: 'feed', server: feed.url, authority: feed.caPem, user: { token: 'none' } };
  await writeFile(kubeconfig, formatKubeconfig(cluster));
  const heap = `--max-old-space-size=${heapMiBOf(limitFor(feed.leases.length))}`;
  const replica = await startReplica({ name: 'bench', kubeconfig, nodeFlags: [heap, ...nodeFlags], script });
  // Only a call with the key in this entry's URL is remembered and recorded, like that of an API server.
  const configuration = await getOrThrow(plane.client, webhookConfigurationPlace);
  const counted = () => metricOf(replica, 'lockwarden_locks_by_protection', 'state="Enforcing"');
  return {
    process: replica.process,
    url: configuration.webhooks?.[0]?.clientConfig?.url ?? '',
    isSettled: async () => (await counted()) > feed.leases.length / 2,
  };
}

/** Renews the locks until their follower is ready to be measured. */
export async function settle(feed: Feed, isSettled?: () => Promise<boolean>): Promise<void> {
  do await feed.renew(1_000, warmUpSeconds);
  while ((await isSettled?.()) === false);
}
