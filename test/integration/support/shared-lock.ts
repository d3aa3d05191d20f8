import { expect, vi } from 'vitest';

import type { KubeClient } from '../../../src/kube-client/client.ts';
import { systemClock } from '../../../src/runtime/clock.ts';
import type { LockRef } from '../../../src/core/lock.ts';
import { fetchLock } from '../../../src/inspect/cluster/reading/one-lock.ts';
import { ownNamespace } from './requests.ts';

/** Waits until a replica's watch has shown a new lock, and the replica has shared who took it. Until then, a theft in two steps may pass. */
export function untilShared(client: KubeClient, lock: LockRef): Promise<void> {
  const scope = { client, clock: systemClock(), namespace: lock.namespace, ownNamespace };
  return vi.waitFor(
    async () => expect((await fetchLock(scope, lock)).memory.known.holderPodFacts).not.toEqual([]),
    {
      timeout: 60_000,
      interval: 20,
    },
  );
}
