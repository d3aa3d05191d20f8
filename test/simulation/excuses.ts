/**
 * The only reasons for which a check may let a broken guarantee pass. Each is an exception in the manual, given by its section.
 * excuses.test.ts checks that the section exists, and that docs/limits.md has it, links to it or sums it up.
 */
const ordinary = 'limits.md#every-cluster';
const partly = 'reference/gaps.md#why-a-lock-is-partly-protected';
const policies = 'reference/gaps.md#policies';
const fences = 'extras/fences.md#limits';
const releases = 'extras/failover.md#limits';
const diagnosis = 'extras/diagnose.md#what-misleads-it';
const outage = 'reference/outages.md#limits-of-the-stand-in';
const oneFault = 'development/rare-cases.md#one-fault';
const rare = 'development/rare-cases.md#ordinary-locks';
const clocks = 'reference/gaps.md#wrong-clocks';
const afterFaults = 'reference/gaps.md#after-a-fault';
const apiServers = 'development/rare-cases.md#several-api-servers';
const severalFaults = 'development/rare-cases.md#several-faults-at-once';
const identity = 'reference/rules.md#identity';

export const exceptions = {
  'a policy fails closed': policies,
  'the lease of another is live': ordinary,
  'another write came first': rare,
  'its renew time has expired already': clocks,

  'the policy releases silent leaders': releases,
  'the policy names the wrong container': releases,
  'the release was under way': releases,

  'the lease is about to end': ordinary,
  'the policy lets it pass': policies,
  'the holder has ended': policies,
  'an earlier step has passed': severalFaults,
  'the pod of the holder was only found': partly,
  'the clock of the holder is wrong': clocks,
  'the pod of the holder misleads': afterFaults,
  'the conditions lag': policies,
  'lockwarden may be suspended': afterFaults,
  'the pod of the holder is not known': partly,
  'the identity is shared': identity,
  'the stand-in lets it pass': outage,
  'the stand-in knows less': outage,
  'the stand-in trusts a slow clock': outage,
  'a step has moved the stamp': outage,

  'a fault is recent': afterFaults,
  'a fault has returned': oneFault,
  'a list was lost': oneFault,
  'a change is recent': oneFault,
  'a replica is out of reach': afterFaults,
  'the clock of an API server has jumped': clocks,
  'etcd was restored': afterFaults,

  'the watches have just moved': apiServers,
  'some calls fail': apiServers,
  'the API servers look the same': apiServers,
  'the cache of the API server lags': fences,
  'the CA bundle was replaced': afterFaults,
  'no replica is known to serve': afterFaults,
  'the replica could not tell it from an outage': diagnosis,
  'the exit looks like a crash': diagnosis,
  'the pod was deleted just after its crash': diagnosis,
  'the release was forged': diagnosis,
} as const satisfies Record<string, string>;

export type Excuse = keyof typeof exceptions;

/** The first excuse that applies, or null. */
export function excuseAmong(applies: Partial<Record<Excuse, boolean>>): Excuse | null {
  return (Object.keys(applies) as Excuse[]).find((excuse) => applies[excuse] === true) ?? null;
}
