/** The operations of bench/api-server.ts, with the webhook calls that each must cause. */
import type { Namespace } from '../../test/unit/api-server/support/cluster.ts';
import type { CallCounts } from './call-counts.ts';
import { configMapWrites, leaseRenewals, leaseTakeovers, recordRenewals, type Write } from './writes.ts';

/** bench/api-server.ts describes each way. */
export type WayName =
  | 'nothing'
  | 'beside'
  | 'policy'
  | 'controller-runtime'
  | 'conditional'
  | 'webhook'
  | 'lockwarden'
  | 'no locks';

export interface Operation {
  readonly name: string;
  readonly ways: readonly WayName[];
  readonly start: (namespace: Namespace) => Promise<Write>;
  readonly perRound: number;
  /** The fraction of `--rounds` that this operation runs. */
  readonly share: number;
  readonly settleMs: number;
  /** The expected webhook calls, given the number of writes in each way. */
  readonly expectedCalls: (writes: (way: WayName) => number) => Partial<CallCounts>;
  /** The latency that lockwarden may add, as a fraction of what controller-runtime adds; null: no target. */
  readonly target: number | null;
}

/** LIMIT: lockwarden shares stored takeovers with other replicas at most 40 times per second, in 64 ConfigMaps. A batch is done by then. */
const sharingMs = 1_700;
/** Each way makes this many single takeovers per round, and as many in a batch. */
const takeoversPerRound = 150;

const commonWays = ['nothing', 'beside', 'policy', 'controller-runtime'] as const;
const leaseWays = [...commonWays, 'conditional', 'webhook', 'lockwarden'] as const;
const recordWays = [...commonWays, 'lockwarden'] as const;

function ordinary(sizeKib: number, perRound: number): Operation {
  return {
    name: `write of a ConfigMap of ${sizeKib} KiB that is no lock`,
    ways: [...recordWays, 'no locks'],
    start: (namespace) => configMapWrites(namespace, sizeKib),
    perRound,
    share: 1,
    settleMs: 0,
    target: null,
    expectedCalls: (writes) => ({ peer: writes('controller-runtime'), records: 0 }),
  };
}

export const operations: readonly Operation[] = [
  {
    name: 'renewal of a Lease',
    ways: leaseWays,
    start: leaseRenewals,
    perRound: 100,
    share: 1,
    settleMs: 0,
    target: 0.2,
    expectedCalls: (writes) => ({
      peer: writes('controller-runtime'),
      conditional: 0,
      leases: 0,
      leasesPassed: writes('webhook') + writes('lockwarden'),
    }),
  },
  {
    name: 'takeover of a Lease that has run out',
    ways: leaseWays,
    start: (namespace) => leaseTakeovers(namespace, 2 * takeoversPerRound),
    perRound: takeoversPerRound,
    share: 0.4,
    settleMs: sharingMs,
    target: 1,
    expectedCalls: (writes) => ({
      peer: writes('controller-runtime'),
      conditional: writes('conditional'),
      leases: writes('webhook') + writes('lockwarden'),
      leasesPassed: 0,
    }),
  },
  {
    name: 'renewal of a lock in a ConfigMap of 1 KiB',
    ways: recordWays,
    start: recordRenewals,
    perRound: 100,
    share: 1,
    settleMs: 0,
    target: 0.2,
    expectedCalls: (writes) => ({
      peer: writes('controller-runtime'),
      records: 0,
      recordsPassed: writes('lockwarden'),
    }),
  },
  ordinary(1, 100),
  ordinary(100, 20),
  // The largest come last, so that their history in the API server and etcd does not slow down the others.
  ordinary(900, 5),
];
