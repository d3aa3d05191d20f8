/** Extrapolates the measurements to a large cluster. */
import type { Line } from '../statistics.ts';
import { memoryLimitMiB } from '../production.ts';

/** The measured costs. Each line is a function of the number of watched locks. */
export interface Figures {
  /** After garbage collection. */
  readonly heapMiB: Line;
  /** While idle, including uncollected garbage. */
  readonly residentMiB: Line;
  readonly peakMiB: Line;
  readonly warmMs: Line;
  /** The size of the initial lists. */
  readonly listedKiB: Line;
  readonly eventProcessorMs: number;
  readonly eventBytes: number;
  /** Per lock and per round of counting the locks that each policy covers. Without policies, nothing is counted. */
  readonly countProcessorMs: number;
}

export interface Cluster {
  readonly nodes: number;
  readonly locks: number;
  readonly replicas: number;
}

/** A replica's load if all locks are renewed at one rate. */
export interface RateCost {
  readonly renewedEverySeconds: number;
  readonly eventsPerSecond: number;
  /** Cores per replica. One thread handles all watch events, so above 1 it never catches up. */
  readonly processors: number;
  readonly receivedMiBPerSecond: number;
}

export interface ClusterCost {
  readonly cluster: Cluster;
  readonly assumptions: readonly string[];
  readonly watched: number;
  readonly remembered: number;
  readonly heapMiB: number;
  readonly residentMiB: number;
  readonly peakMiB: number;
  readonly limitMiB: number;
  readonly heapLimitMiB: number;
  readonly fits: boolean;
  /** A sufficient memory limit. */
  readonly neededMiB: number;
  readonly warmSeconds: number;
  readonly listedMiB: number;
  readonly countProcessors: number;
  readonly rates: readonly RateCost[];
}

/** Kubernetes' maximum number of nodes, with twenty elections per node. */
export const largeCluster: Cluster = { nodes: 5_000, locks: 100_000, replicas: 2 };

/** SOURCE: `locksMax` of src/webhook/lock-memories.ts: beyond it the lock that has been quiet for longest is forgotten. */
const rememberedMax = 100_000;
/** The renewal periods of client-go's electors, of kubelets, and of slow elections. */
const lockRenewalSeconds = [2, 10, 60] as const;
/** SOURCE: `tickMs` of src/serve/server.ts: how often statuses of policies are brought up to date. */
export const countEverySeconds = 5;
/** SOURCE: https://github.com/v8/v8/blob/main/src/heap/heap.cc (HeapSizeFromPhysicalMemory): of what the container may have, on 64 bits. */
const heapShare = 1 / 2;
/** LIMIT: with a fuller heap, V8 spends most of its time collecting garbage. */
const heapFullMax = 0.75;
/** LIMIT: memory limits in manifests are multiples of this. */
const stepMiB = 256;

export function clusterCost(figures: Figures, cluster: Cluster, limitMiB = memoryLimitMiB()): ClusterCost {
  const watched = cluster.locks;
  const remembered = Math.min(watched, rememberedMax);
  const at = ({ base, slope }: Line, count: number): number => base + slope * count;
  const [heapMiB, residentMiB] = [at(figures.heapMiB, remembered), at(figures.residentMiB, remembered)];
  const peakMiB = at(figures.peakMiB, remembered);
  const leastMiB = Math.max(heapMiB / heapFullMax / heapShare, peakMiB);
  return {
    cluster,
    assumptions,
    watched,
    remembered,
    heapMiB,
    residentMiB,
    peakMiB,
    limitMiB,
    heapLimitMiB: limitMiB * heapShare,
    fits: leastMiB <= limitMiB,
    neededMiB: Math.ceil(leastMiB / stepMiB) * stepMiB,
    warmSeconds: at(figures.warmMs, watched) / 1_000,
    listedMiB: at(figures.listedKiB, watched) / 1_024,
    countProcessors: (figures.countProcessorMs * remembered) / 1_000 / countEverySeconds,
    rates: lockRenewalSeconds.map((renewedEverySeconds) => {
      const eventsPerSecond = watched / renewedEverySeconds;
      return {
        renewedEverySeconds,
        eventsPerSecond,
        processors: (figures.eventProcessorMs * eventsPerSecond) / 1_000,
        receivedMiBPerSecond: (figures.eventBytes * eventsPerSecond) / 1_024 ** 2,
      };
    }),
  };
}

const assumptions: readonly string[] = [
  'growth is linear beyond what was measured',
  'each replica watches every Lease of the cluster but those of the nodes in kube-node-lease, which no policy names',
  'all locks are held and renewed',
  'all locks are Leases with the record and the managed fields of one elector',
  'counting grows in proportion',
  'beyond 100,000 locks the quietest are forgotten, so memory grows no further',
  `V8 gives the heap half of the container's memory, and wants a quarter of that free`,
  'an event costs the same in a stream as alone; one thread takes them in',
  'what the watches cost the API server (its watch cache, encoding each event for each replica) is left out',
];

export function describeCost(cost: ClusterCost): readonly string[] {
  const { nodes, locks, replicas } = cost.cluster;
  const whole = (value: number): string => Math.round(value).toLocaleString('en');
  return [
    `${whole(nodes)} nodes and ${whole(locks)} locks, for each of ${replicas} replicas:`,
    `  memory: heap ${whole(cost.heapMiB)} MiB, resident ${whole(cost.residentMiB)} MiB, ${whole(cost.peakMiB)} MiB at most; the limit of ${whole(cost.limitMiB)} MiB ` +
      `(heap ${whole(cost.heapLimitMiB)} MiB) ${cost.fits ? 'is enough' : `is too low, ${whole(cost.neededMiB)} MiB are needed`}`,
    `  ${whole(cost.remembered)} of ${whole(cost.watched)} locks are remembered`,
    `  warm after ${cost.warmSeconds.toFixed(1)} s; ${whole(cost.listedMiB)} MiB to list everything`,
    `  counting what policies cover: ${cost.countProcessors.toFixed(2)} processors, if there is a policy`,
    ...cost.rates.map(
      (rate) =>
        `  all renewed every ${rate.renewedEverySeconds} s: ${whole(rate.eventsPerSecond)} events/s, ` +
        `${rate.processors.toFixed(2)} processors${rate.processors > 1 ? ', which one thread cannot do' : ''}, ` +
        `${rate.receivedMiBPerSecond.toFixed(1)} MiB/s`,
    ),
    '  assumed:',
    ...cost.assumptions.map((each) => `  * ${each}`),
  ];
}
