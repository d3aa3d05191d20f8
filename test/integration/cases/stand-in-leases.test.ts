/** While lockwarden is down, the stand-in allows the Lease writes of well-behaved clients, and rejects the violations that stamps show. */
import { builtInDefaults } from '../../../src/core/settings.ts';
import { allowedLeases, coordinationFlags } from './support/allowed-leases.ts';
import { rejectedByStamps } from './support/rejected-by-stamps.ts';
import { startStandInCluster } from './support/stand-in-cluster.ts';
import { useCluster } from './support/test-cluster.ts';

/** Stamps are rounded down to whole seconds. */
const stampResolutionMs = 1_000;

const cluster = useCluster(() => startStandInCluster('cases', coordinationFlags));

allowedLeases(cluster);
rejectedByStamps(cluster, builtInDefaults.toleranceMs + stampResolutionMs);
