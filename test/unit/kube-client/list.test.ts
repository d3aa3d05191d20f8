import { expect, test } from 'vitest';
import type { KubeClient } from '../../../src/kube-client/client.ts';
import { listPages, readCurrentVersion } from '../../../src/kube-client/list.ts';
import { configMaps } from '../../../src/kube-client/resources.ts';

const maps = { ...configMaps, namespace: 'team' };
const { signal } = new AbortController();
const ignore = (): void => undefined;

test.each<[string, number, (client: KubeClient) => Promise<unknown>]>([
  ['the present version', 10_000, (client) => readCurrentVersion(client, maps, signal)],
  [
    'one object',
    10_000,
    (client) => listPages(client, { ...maps, fieldSelector: 'metadata.name=a' }, ignore, signal),
  ],
  ['a collection', 60_000, (client) => listPages(client, maps, ignore, signal)],
])('a list of %s is given up after %i ms', async (_, expectedMs, list) => {
  const timeoutsMs: unknown[] = [];
  await list({
    server: 'https://kubernetes.invalid',
    request: ({ timeoutMs }) => {
      timeoutsMs.push(timeoutMs);
      const body = { metadata: { resourceVersion: '1' }, items: [] };
      return Promise.resolve({ status: 200, body, warnings: [], dateMs: 0 });
    },
    stream: () => Promise.reject(new Error('a list opens no stream')),
    close: ignore,
  });
  expect(timeoutsMs).toEqual([expectedMs]);
});
