import { expect, test, vi } from 'vitest';

import { leaseLock } from '../../../src/election/lease-lock.ts';
import { withWatchedReads } from '../../../src/election/watched-lock.ts';

const lease = (holderIdentity: string, version: number, second = version) => ({
  metadata: { resourceVersion: String(version) },
  spec: { holderIdentity, renewTime: `2026-01-01T00:00:0${second}.000000Z` },
});

test.for([
  ['a later renewal', lease('leader', 6), 'me', 2],
  ['nothing', null, 'me', 3],
  ['an earlier renewal', lease('leader', 4), 'me', 3],
  ['a write that is no renewal', lease('leader', 6, 5), 'me', 3],
  ['a release', lease('', 6), 'me', 3],
  ['another holder', lease('other', 6), 'me', 3],
  ['the candidate’s own renewal', lease('leader', 6), 'leader', 3],
] as const)('three reads while the watch shows %s', async ([, watched, identity, requests]) => {
  const request = vi.fn().mockResolvedValue({ body: lease('leader', 5) });
  const lock = withWatchedReads(
    leaseLock({ api: { request }, namespace: 'n', name: 'l', identity }),
    () => watched,
  );
  for (let reads = 0; reads < 3; reads += 1)
    await lock.read({ timeoutMs: 1, signal: new AbortController().signal });
  expect(request).toHaveBeenCalledTimes(requests);
});
