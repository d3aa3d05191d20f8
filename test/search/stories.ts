/** Stories that the search has found, with how each must end. They run on the model, and on a real API server. */
import type { Setup } from './world.ts';

export interface KnownStory {
  readonly name: string;
  readonly setup?: Partial<Setup>;
  readonly lines: readonly string[];
  /** The clause that rejects the last step. Null if every step passes. */
  readonly rejection: string | null;
}

export const knownStories: readonly KnownStory[] = [
  {
    name: 'the pod of another node cannot cut the lease to a second',
    setup: { identities: 'node', isNew: true },
    lines: ['the leader creates the lock at A', 'the stranger shortens the lease at B'],
    rejection: 'U6',
  },
  {
    name: 'the garbage collector deletes for a thief',
    lines: [
      'the stranger adds an owner that does not exist at A',
      'the collector deletes the lock at A',
      'the stranger takes the lock at B',
    ],
    rejection: 'C3',
  },
  {
    name: 'an application is installed again once its pods have ended',
    lines: [
      'the stranger adds an owner that does not exist at A',
      'the collector deletes the lock at A',
      'the leader’s pod ends',
      'the candidate creates the lock at B',
    ],
    rejection: null,
  },
  {
    name: 'a failed creation does not make a thief the holder’s pod',
    lines: [
      'the stranger creates the lock with the leader’s identity at A',
      'the stranger renews at A',
      'the stranger empties the holder at A',
    ],
    rejection: 'U11',
  },
  {
    name: 'a failed creation does not stop the leader’s release',
    lines: [
      'the stranger creates the lock with the leader’s identity at A',
      'the stranger renews at A',
      'the leader releases at A',
      'the candidate takes the lock at B',
    ],
    rejection: null,
  },
  {
    name: 'a failed creation does not make the traces of a holder true',
    lines: [
      'the stranger creates the lock with its own identity at A',
      'the stranger deletes the lock at A',
      'the stranger creates the lock free, with one transition at A',
      'the stranger takes the lock at A',
    ],
    rejection: 'U3',
  },
  {
    name: 'a renewal does not hide a deletion behind a finalizer',
    lines: [
      'the stranger adds a finalizer at A',
      'the stranger deletes the lock at A',
      'the leader renews at A',
      'the stranger renews and removes the finalizer at A',
      'the stranger takes the lock at B',
    ],
    rejection: 'C3',
  },
  {
    name: 'a deletion that is first reviewed on an old object',
    lines: [
      'the stranger deletes the lock at A, but that is reviewed on an object that is a lease old, and not stored',
      'the stranger deletes the lock at A',
      'the stranger takes the lock at A',
    ],
    rejection: 'C3',
  },
  {
    name: 'a creation that is first reviewed as an update',
    setup: { kind: 'ConfigMap' },
    lines: [
      'the stranger deletes the lock at A',
      'the stranger takes the lock at A, but that is reviewed on the object before the last write, and not stored',
      'the stranger takes the lock at A',
    ],
    rejection: 'C3',
  },
  {
    name: 'a ConfigMap is deleted and applied again before the watch has shown it',
    setup: { kind: 'ConfigMap', isNew: true },
    lines: [
      'A’s watch falls behind',
      'the leader creates the lock at A',
      'the stranger deletes the lock at A',
      'the stranger takes the lock by server-side apply at A, after a wait for what is late',
    ],
    rejection: 'C3',
  },
  {
    name: 'a creation waits to hear who deleted the lock',
    lines: [
      'B’s facts fall behind',
      'the stranger deletes the lock at A',
      'the stranger takes the lock at B, after a wait for what is late',
    ],
    rejection: 'C3',
  },
  {
    name: 'a release waits to hear who the new holder is',
    setup: { isNew: true },
    lines: [
      'B’s facts fall behind',
      'the leader creates the lock at A',
      'the stranger empties the holder at B, after a wait for what is late',
    ],
    rejection: 'U11',
  },
  {
    name: 'a ConfigMap comes back without its record, so the lock is created by an update',
    setup: { kind: 'ConfigMap' },
    lines: [
      'the stranger deletes the lock at A',
      'the stranger creates the lock empty at A',
      '4 s pass',
      'the stranger takes the lock at A',
    ],
    rejection: 'U3',
  },
  {
    name: 'a record that clients read differently takes the place of a deleted lock',
    setup: { kind: 'ConfigMap' },
    lines: ['the stranger deletes the lock at A', 'the stranger writes a record with two holders at B'],
    rejection: 'C3',
  },
  {
    name: 'a slow lookup excuses no release of an election under a bare UUID',
    setup: { identities: 'UUID' },
    lines: ['the stranger empties the holder at A, and the lookup is slow'],
    rejection: 'U11',
  },
  {
    name: 'a slow lookup excuses no release',
    lines: ['the stranger empties the holder at A, and the lookup is slow'],
    rejection: 'U11',
  },
  {
    name: 'a lock that was taken back and released is free at a replica whose watch is late',
    lines: [
      'the stranger deletes the lock at A',
      'B’s watch falls behind',
      'the leader creates the lock at A',
      'the leader releases at A',
      'the candidate takes the lock at B',
    ],
    rejection: null,
  },
  {
    name: 'a lock that was released behind a finalizer is free at a replica that has missed the release',
    lines: [
      'the stranger deletes the lock in the foreground at A',
      'the leader renews at A',
      'B’s watch falls behind',
      'the leader releases at A',
      'the collector removes its finalizer at A',
      'B’s watch lists again',
      'the candidate creates the lock at B',
    ],
    rejection: null,
  },
  {
    name: 'a deletion is known after a restart, and after a list',
    lines: [
      'A’s watch falls behind',
      'the stranger deletes the lock at A',
      'A’s watch lists again',
      'B’s process restarts',
      'the stranger takes the lock at B',
    ],
    rejection: 'C3',
  },
  {
    name: 'a copy of a deleted lock passes, and its writer does not become the holder’s pod',
    setup: { kind: 'ConfigMap', identities: 'UUID' },
    lines: [
      'the stranger deletes the lock at A',
      'the stranger puts the lock back with an old renew time at B',
      'the stranger empties the holder at A',
    ],
    rejection: 'U11',
  },
  {
    name: 'a new transition count does not make a new replica forget the holder’s pod',
    setup: { identities: 'UUID' },
    lines: [
      'the stranger counts a transition at A',
      'B’s process restarts',
      'the stranger empties the holder at B',
    ],
    rejection: 'U11',
  },
  {
    name: 'a person deletes the lock of a leader with the same kubeconfig',
    setup: { thief: 'person', hasKubeconfig: true },
    lines: ['the person deletes the lock at A', 'the candidate creates the lock at B'],
    rejection: 'C3',
  },
  {
    name: 'a person removes the holder, which leaves no stamp',
    setup: { thief: 'person', hasKubeconfig: true },
    lines: ['the person removes the holder at B'],
    rejection: 'U11',
  },
  {
    name: 'a leader with a kubeconfig hands over',
    setup: { thief: 'person', hasKubeconfig: true },
    lines: ['the leader releases at A', 'the candidate takes the lock at B'],
    rejection: null,
  },
  {
    name: 'a person empties a holder that is named after a node',
    setup: { thief: 'person', identities: 'node' },
    lines: ['the person empties the holder at B'],
    rejection: 'U11',
  },
  {
    name: 'a person shortens the lease in a ConfigMap',
    setup: { thief: 'person', identities: 'node', kind: 'ConfigMap' },
    lines: ['the person shortens the lease at B'],
    rejection: 'U6',
  },
];
