/**
 * The only reasons for which a check may let a broken guarantee pass. Each is an exception in the manual, given by its section and some of
 * its words. excuses.test.ts checks that they are still there, and that docs/limits.md has that section or links to it.
 */
const ordinary = 'limits.md#every-cluster';
const programs = 'limits.md#some-programs';
const policies = 'limits.md#policies';
const fences = 'limits.md#fences';
const releases = 'limits.md#early-releases';
const diagnosis = 'diagnose.md#what-misleads-it';
const outage = 'outages.md#limits-of-the-stand-in';
const clocks = 'limits.md#wrong-clocks';
const afterFaults = 'limits.md#after-a-fault';
const apiServers = 'limits.md#several-api-servers';
const severalFaults = 'limits.md#several-faults-at-once';
const identity = 'semantics.md#identity';

export const exceptions = {
  'a policy fails closed': [policies, 'failurePolicy: Fail'],
  'the lease of another is live': [ordinary, 'deleted or freed by a stranger'],
  'another write came first': [ordinary, 'conflict'],
  'its renew time has expired already': [clocks, 'stale renew time'],

  'the policy releases silent leaders': [releases, '`ReleaseSilent` releases'],
  'the policy names the wrong container': [releases, 'wrong container'],
  'the release was under way': [releases, 'seven seconds'],

  'the lease is about to end': [ordinary, 'last second of a lease'],
  'the policy lets it pass': [policies, 'unless its policy'],
  'the holder has ended': [policies, 'process has ended'],
  'an earlier step has passed': [severalFaults, 'until it changes hands'],
  'the pod of the holder was only found': [ordinary, 'only found by its name'],
  'the clock of the holder is wrong': [clocks, 'clock is behind'],
  'the pod of the holder misleads': [afterFaults, 'deleted by force'],
  'the conditions lag': [policies, 'They lag'],
  'lockwarden may be suspended': [afterFaults, 'stays suspended'],
  'the pod of the holder is not known': [ordinary, 'pod is not known'],
  'the lock has no stamps': [programs, 'has no stamps'],
  'the identity is shared': [identity, 'belongs to every pod that uses it'],
  'the stand-in lets it pass': [outage, 'Every other write passes'],
  'the stand-in knows less': [outage, 'does not know which pod'],
  'the stand-in trusts a slow clock': [outage, 'a slow clock'],
  'a step has moved the stamp': [outage, 'looks like a renewal'],

  'a fault is recent': [afterFaults, 'notices a fault'],
  'a fault has returned': [afterFaults, 'fail on and off'],
  'a list was lost': [afterFaults, 'list of many objects'],
  'a change is recent': [afterFaults, 'policy or fence'],
  'a replica is out of reach': [afterFaults, 'cannot reach'],
  'the clock of an API server has jumped': [clocks, '90 seconds'],
  'etcd was restored': [afterFaults, 'restore of etcd'],

  'the watches have just moved': [apiServers, 'moves again'],
  'some calls fail': [apiServers, 'does not answer them'],
  'the API servers look the same': [apiServers, 'only the watch of Leases'],
  'the cache of the API server lags': [fences, 'its own cache'],
  'the CA bundle was replaced': [afterFaults, 'the CA bundle is replaced'],
  'no replica is known to serve': [afterFaults, 'while no replica runs'],
  'the replica could not tell it from an outage': [diagnosis, 'cut off'],
  'the exit looks like a crash': [diagnosis, 'looks like `Crashed`'],
  'the pod was deleted just after its crash': [diagnosis, 'which came first'],
  'the release was forged': [diagnosis, 'looks like `Released`'],
} as const satisfies Record<string, readonly [section: string, words: string]>;

export type Excuse = keyof typeof exceptions;

/** The first excuse that applies, or null. */
export function excuseAmong(applies: Partial<Record<Excuse, boolean>>): Excuse | null {
  return (Object.keys(applies) as Excuse[]).find((excuse) => applies[excuse] === true) ?? null;
}
