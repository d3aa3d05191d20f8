/**
 * Each run has one theme. It turns some features and faults up, and leaves most others off, which finds more than all of them at once.
 * SOURCE: Groce et al., "Swarm Testing", ISSTA 2012
 */
import type { Aim } from './aims.ts';
import { leaseDialects } from './dialects.ts';
import type { FaultName } from './faults.ts';
import { sidecarName } from './pod.ts';
import { randomDeadHolder, theftReasons, type Policy } from './policies.ts';
import type { Random } from './random.ts';
import { clientGoTiming, hastyTiming, slowTiming, type WorkloadSpec } from './workload.ts';

export interface Theme {
  readonly name: string;
  readonly workloads: number;
  /** Replaces traits of most workloads. */
  readonly traits?: (random: Random) => Partial<WorkloadSpec>;
  readonly policy?: (random: Random) => Policy;
  /** The run begins with one fault that meets an ordinary workload while all is well. lockwarden promises most for that case. */
  readonly opening?: {
    /** The seeds of a theme take turns with these. */
    readonly faults: readonly FaultName[];
    readonly ms: number;
    readonly action?: string;
    readonly victims?: number;
  };
  /** After the run has converged, one replica has this fault, and the last thieves get past it. */
  readonly ending?: FaultName;
  /** Two programs use `lockwarden/election`. */
  readonly hasPrograms?: boolean;
  /** Programs with unusual habits use locks of their own. They expect that lockwarden answers. */
  readonly hasHabits?: boolean;
  /** There are at least two API servers. */
  readonly hasSeveralNodes?: boolean;
  readonly bringsCertificates?: boolean;
  /** Some requests fail while the first replicas start. */
  readonly startsBadly?: boolean;
  /** Each stream injects some of its faults, with this mean time between two. */
  readonly streams: readonly Stream[];
  readonly aims: readonly Aim[];
  readonly theftEveryMs: number;
  /** The mean time between two dry runs. Default: a second. */
  readonly probeEveryMs?: number;
}

export interface Stream {
  readonly faults: readonly FaultName[] | 'any disturbances' | 'any incidents';
  readonly everyMs: number;
  readonly shortestMs?: number;
}

const deaths: readonly FaultName[] = [
  'a candidate crashes',
  'a pod is deleted',
  'a pod is deleted and killed',
];
const silences: readonly FaultName[] = ['a candidate is paused', 'a candidate is cut off'];
const falseDeaths: readonly FaultName[] = [
  'a pod is deleted by force',
  'the runtime guesses that a container has ended',
  'a sidecar crashes',
  'the clock of a node jumps',
];
const ofOneReplica: readonly FaultName[] = [
  'a replica is paused',
  'a replica is cut off',
  'a replica crashes',
];
const ofWatches: readonly FaultName[] = ['watches lag', 'watches stand still', 'watches fall silent'];
const outages: readonly FaultName[] = [
  'all replicas crash',
  'all replicas are stopped',
  'calls of the webhook are dropped',
];
const ofOneNode: readonly FaultName[] = [
  'one API server cannot reach the webhook',
  'one API server is cut off from etcd',
  'the clock of one API server is wrong',
  'the cache of one API server lags',
];
const ofPrograms: readonly Stream[] = [
  {
    faults: ['a program is paused', 'a program is cut off', 'a program is stopped'],
    everyMs: 25_000,
    shortestMs: 5_000,
  },
  { faults: ['the clock of a program jumps'], everyMs: 10_000 },
];
const againstRelease: readonly FaultName[] = [
  'a silent leader goes on',
  'a policy forbids releases',
  'lockwarden is suspended',
  'a fence is removed',
];

const usualClient = (random: Random): Partial<WorkloadSpec> => {
  const dialect = random.pick(leaseDialects);
  const identity = random.pick([
    'pod name',
    'pod name and UUID',
    'pod name and UUID',
    'pod name and UUID',
  ] as const);
  return { dialect, identity, timing: clientGoTiming, zoneMs: 0, skewMs: 50 };
};
const releasing = (random: Random): Policy => ({
  deadHolder: randomDeadHolder(random, ['Release', 'Release', 'Release', 'ReleaseSilent', 'Record']),
});
const releasingSilent = (random: Random): Policy => ({
  deadHolder: randomDeadHolder(random, [
    'ReleaseSilent',
    'ReleaseSilent',
    'ReleaseSilent',
    'ReleaseSilent',
    'Release',
  ]),
});

export const themes: readonly Theme[] = [
  {
    name: 'anything',
    opening: { faults: ['the API server restarts', 'etcd stalls', 'requests get 429'], ms: 11_000 },
    workloads: 4,
    streams: [
      { faults: 'any disturbances', everyMs: 15_000 },
      { faults: 'any incidents', everyMs: 7_000 },
    ],
    aims: [],
    theftEveryMs: 6_000,
  },
  {
    name: 'thefts while all is well',
    ending: 'a replica is paused',
    workloads: 5,
    policy: (random) => ({
      ...(random.chance(0.3) && { rules: [{ reason: random.pick(theftReasons), enforcement: 'Warn' }] }),
      ...(random.chance(0.3) && { deletion: 'Deny' }),
    }),
    streams: [
      { faults: [...deaths, ...silences, 'a lock is labelled'], everyMs: 15_000 },
      { faults: ['a policy is changed', 'a rotation is requested'], everyMs: 25_000 },
      { faults: ['thieves wait for the end of a lease'], everyMs: 25_000 },
      { faults: ['a thief comes while pod lookups are slow'], everyMs: 10_000 },
      { faults: ['a stranger sends fake calls'], everyMs: 15_000 },
    ],
    aims: [{ at: 'a deletion is rejected', faults: ['the garbage collector deletes a lock'], chance: 1 }],
    theftEveryMs: 1_500,
    probeEveryMs: 200,
  },
  {
    name: 'one API server in trouble',
    hasSeveralNodes: true,
    opening: { faults: ofOneNode, ms: 60_000 },
    workloads: 4,
    traits: (random) => ({ ...usualClient(random), timing: random.pick([clientGoTiming, slowTiming]) }),
    streams: [
      {
        faults: [...ofOneNode, 'one API server is overloaded', 'one API server restarts'],
        everyMs: 25_000,
        shortestMs: 35_000,
      },
      { faults: [...deaths, ...silences], everyMs: 20_000 },
    ],
    aims: [],
    theftEveryMs: 5_000,
    probeEveryMs: 400,
  },
  {
    name: 'dead leaders',
    ending: 'a replica crashes',
    opening: { faults: ['a candidate crashes'], ms: 0, action: 'Release' },
    workloads: 5,
    traits: usualClient,
    policy: releasing,
    streams: [
      { faults: [...deaths, 'a candidate crashes'], everyMs: 7_000 },
      { faults: [...falseDeaths, 'early releases are stopped'], everyMs: 25_000 },
    ],
    aims: [
      { at: 'a leader dies', faults: ['lockwarden is suspended', 'a policy forbids releases'], chance: 0.1 },
      { at: 'a replica reads for the last time before a release', faults: againstRelease, chance: 0.25 },
    ],
    theftEveryMs: 40_000,
  },
  {
    name: 'outages',
    opening: { faults: ['calls of the webhook are dropped'], ms: 40_000 },
    traits: (random) => (random.chance(0.3) ? { timing: hastyTiming } : {}),
    workloads: 5,
    streams: [
      { faults: outages, everyMs: 45_000, shortestMs: 20_000 },
      {
        faults: [...deaths, ...silences, 'a lock is labelled', 'the clock of a node jumps'],
        everyMs: 12_000,
      },
      { faults: ['thieves wait for the end of a lease'], everyMs: 25_000 },
      { faults: ['a thief tries the stand-in'], everyMs: 4_000 },
    ],
    aims: [
      {
        at: 'a replica renews the heartbeat',
        faults: ['a replica is paused', 'the clock of a replica jumps'],
        chance: 0.03,
      },
    ],
    theftEveryMs: 6_000,
    probeEveryMs: 200,
  },
  {
    name: 'leaders that only look dead',
    startsBadly: true,
    opening: { faults: ['a candidate is paused'], ms: 14_000, action: 'ReleaseSilent' },
    workloads: 5,
    traits: (random) => ({ ...usualClient(random), isFenced: random.chance(0.8) }),
    policy: releasingSilent,
    streams: [
      { faults: [...silences, 'a candidate is paused'], everyMs: 12_000, shortestMs: 9_000 },
      { faults: [...falseDeaths, 'a fence is removed'], everyMs: 30_000, shortestMs: 10_000 },
    ],
    aims: [
      { at: 'a leader falls silent', faults: falseDeaths, chance: 0.3, withinMs: 2_000 },
      { at: 'a replica reads for the last time before a release', faults: againstRelease, chance: 0.3 },
      { at: 'a replica sends a release', faults: ['a silent leader goes on'] },
    ],
    theftEveryMs: 60_000,
  },
  {
    name: 'rotations',
    opening: { faults: ['the Secret is lost', 'the Secret is damaged'], ms: 0 },
    workloads: 1,
    streams: [
      { faults: ['a rotation is requested'], everyMs: 25_000 },
      {
        faults: [
          'the Secret is lost',
          'the Secret is damaged',
          'the CA bundle is emptied',
          'a replica is replaced',
        ],
        everyMs: 70_000,
      },
    ],
    aims: [
      {
        at: 'a replica writes its Secret',
        faults: [...ofOneReplica, 'the API server loads its webhooks late'],
        chance: 0.3,
      },
      {
        at: 'a replica writes the webhook configuration',
        faults: ['a replica crashes', 'another replica is cut off', ...ofWatches],
        chance: 0.3,
      },
      { at: 'the Secret is lost', faults: ['another replica is cut off'], chance: 0.7 },
    ],
    theftEveryMs: 5_000,
  },
  {
    name: 'suspensions',
    opening: { faults: ['lockwarden is suspended'], ms: 5_000 },
    workloads: 4,
    traits: usualClient,
    policy: (random) => ({ ...releasing(random), failurePolicy: random.pick(['Ignore', 'Fail']) }),
    streams: [
      { faults: ['lockwarden is suspended'], everyMs: 40_000, shortestMs: 4_000 },
      { faults: [...deaths, ...silences], everyMs: 10_000 },
      { faults: ['the garbage collector deletes a lock'], everyMs: 40_000 },
    ],
    aims: [
      { at: 'a suspension begins', faults: [...outages, ...ofWatches], chance: 0.4, withinMs: 3_000 },
      { at: 'a suspension ends', faults: ['a candidate crashes'] },
      { at: 'a replica ends a suspension', faults: ['lockwarden is suspended'], chance: 0.3 },
    ],
    theftEveryMs: 3_000,
  },
  {
    name: 'lagging watches and another webhook',
    ending: 'a replica is cut off',
    opening: { faults: ['etcd will be restored'], ms: 3_000 },
    workloads: 5,
    streams: [
      { faults: ['watches lag', 'watches stand still'], everyMs: 6_000 },
      { faults: ['another webhook rejects writes'], everyMs: 8_000, shortestMs: 5_000 },
      { faults: [...deaths, 'a pod is deleted'], everyMs: 10_000 },
    ],
    aims: [
      { at: 'another webhook rejects a write', faults: ['a pod is deleted'], withinMs: 4_000 },
      {
        at: 'a lock changes hands',
        faults: ['a pod is deleted', 'watches lag'],
        chance: 0.3,
        withinMs: 2_000,
      },
    ],
    theftEveryMs: 3_000,
  },
  {
    name: 'releases by a troubled lockwarden',
    opening: { faults: ['a candidate is paused'], ms: 14_000, action: 'ReleaseSilent' },
    workloads: 4,
    traits: (random) => ({ ...usualClient(random), isFenced: true }),
    policy: releasingSilent,
    hasPrograms: true,
    streams: [
      ...ofPrograms,
      {
        faults: [
          'the leading replica is paused',
          'watches stand still',
          'watches lag',
          'etcd stalls',
          'requests time out',
          'requests get 429',
          'requests get 500',
        ],
        everyMs: 20_000,
        shortestMs: 5_000,
      },
      { faults: [...deaths, ...silences], everyMs: 20_000 },
    ],
    aims: [
      { at: 'a replica sends a release', faults: [...ofOneReplica, 'a silent leader goes on'], chance: 0.3 },
    ],
    theftEveryMs: 30_000,
  },
  {
    name: 'replicas come and go',
    opening: { faults: ['a replica is replaced', 'a replica starts without a permission'], ms: 30_000 },
    workloads: 3,
    hasPrograms: true,
    streams: [
      ...ofPrograms,
      {
        faults: [
          ...ofOneReplica,
          'a replica is replaced',
          'an object of lockwarden is deleted',
          'lockwarden is turned off',
          'the stand-in is emptied',
        ],
        everyMs: 35_000,
      },
      { faults: [...deaths, 'a policy is changed'], everyMs: 15_000 },
    ],
    aims: [
      { at: 'a replica renews its leadership', faults: ofOneReplica, chance: 0.02 },
      { at: 'a replica shares a fact', faults: ['a replica crashes', 'a replica is replaced'], chance: 0.1 },
      { at: 'a replica writes the stand-in', faults: ofOneReplica, chance: 0.3 },
    ],
    theftEveryMs: 3_000,
  },
  {
    name: 'safeguards of releases',
    opening: { faults: ['all leaders are paused'], ms: 22_000, action: 'ReleaseSilent', victims: 3 },
    workloads: 5,
    traits: (random) => ({ ...usualClient(random), identity: 'pod name and UUID', hasSidecar: true }),
    policy: () => ({ deadHolder: { action: 'Release', container: sidecarName } }),
    streams: [
      { faults: ['a leader stalls while its sidecar is down'], everyMs: 12_000 },
      { faults: ['a candidate crashes', 'a candidate is paused'], everyMs: 30_000, shortestMs: 20_000 },
    ],
    aims: [],
    theftEveryMs: 60_000,
  },
  {
    name: 'locks without stamps, and clocks that cannot be trusted',
    opening: { faults: ['the clock of the API server jumps'], ms: 36_000 },
    workloads: 4,
    traits: (random) => ({ ...usualClient(random), isUntracked: random.chance(0.7) }),
    streams: [
      { faults: ['a replica stands still for some seconds'], everyMs: 12_000 },
      { faults: ['a candidate crashes', 'a candidate is paused', 'a lock is labelled'], everyMs: 15_000 },
    ],
    aims: [],
    theftEveryMs: 30_000,
    probeEveryMs: 300,
  },
  {
    name: 'certificates of another issuer',
    workloads: 1,
    bringsCertificates: true,
    opening: { faults: ['the CA bundle is emptied', 'a broken certificate is brought'], ms: 5_000 },
    streams: [
      { faults: ['a new certificate is brought'], everyMs: 25_000 },
      {
        faults: ['a broken certificate is brought', 'a replica is replaced', 'the CA bundle is emptied'],
        everyMs: 70_000,
      },
    ],
    aims: [
      {
        at: 'a replica writes the webhook configuration',
        faults: ['the API server loads its webhooks late'],
      },
    ],
    theftEveryMs: 10_000,
  },
  {
    name: 'programs with unusual habits',
    workloads: 1,
    hasHabits: true,
    streams: [{ faults: ['a replica is replaced'], everyMs: 30_000 }],
    aims: [],
    theftEveryMs: 20_000,
  },
];
