/** The Events that the election library records on its Lease. */
import { expect, it } from 'vitest';
import { leaseEvents } from '../../../src/election/lease-events.ts';
import type { LeaseClient } from '../../../src/election/lease-lock.ts';
import { textAt } from '../../../src/general/json.ts';

async function noteSentFor(message: string): Promise<string> {
  const bodies: unknown[] = [];
  const client: LeaseClient = {
    request: ({ body }) => {
      bodies.push(body);
      return Promise.resolve({ body });
    },
  };
  const regarding = {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    namespace: 'team',
    name: 'orders',
    uid: 'uid-orders',
    resourceVersion: '1',
  } as const;
  await leaseEvents(client)({ type: 'Normal', reason: 'LeaderElection', message, regarding });
  return textAt(bodies[0], 'note');
}

it('sends a short message unchanged', async () =>
  expect(await noteSentFor('a-0 became leader')).toBe('a-0 became leader'));

it('cuts a long message to the bytes that the API server accepts', async () => {
  const note = await noteSentFor(`${'锁'.repeat(400)} became leader`);
  expect(note).toMatch(/^锁{300}/u);
  expect(Buffer.byteLength(note)).toBeLessThanOrEqual(1024);
});
