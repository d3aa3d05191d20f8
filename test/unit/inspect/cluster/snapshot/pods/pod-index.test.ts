/** Whether the pod that took a lock counts as gone. */
import { expect, it } from 'vitest';
import { PodIndex } from '../../../../../../src/inspect/cluster/snapshot/pods/pod-index.ts';
import { record, stored, t0 } from '../../../../../support/locks.ts';

const first = { namespace: 'team', name: 'db-1', uid: 'uid-1' };
const next = { ...first, uid: 'uid-2' };

it.each([
  ['its StatefulSet has replaced it, and the identity is its name', 'db-1', [next], 'runs'],
  [
    'it was replaced, but the identity was of one process',
    'db-1_bbbbbbbb-0000-4000-8000-000000000002',
    [next],
    'gone',
  ],
  ['only another namespace has a pod of its name', 'db-1', [{ ...next, namespace: 'other' }], 'gone'],
  ['it is missing, and any pod may renew under the identity', 'storage-plugin', [], 'unknown'],
])('if %s (%s), the pod that took the lock is not mistaken', (_, holder, running, state) => {
  const pods = new PodIndex(null);
  pods.reset(running);
  expect(pods.byToken(first, stored(record({ holder }), t0), true).state).toBe(state);
});

it.each([
  ['other', 'other'],
  ['locktest-2b6acc3d90', undefined],
])('a pod of the holder’s name in the namespace %s is guessed as %s', (namespace, guessed) => {
  const pods = new PodIndex(null);
  pods.reset([{ ...first, namespace }]);
  expect(pods.byIdentity('db-1', 'team')?.namespace).toBe(guessed);
});

it('a pod that a later list lacks is gone, and is not mistaken for its namesake in another namespace', () => {
  const pods = new PodIndex(null);
  const namesake = { ...first, namespace: 'other', uid: 'other' };
  pods.reset([first, namesake]);
  pods.reset([namesake]);
  expect(pods.byIdentity('db-1', 'team')).toMatchObject({ namespace: 'team', state: 'gone' });
});
