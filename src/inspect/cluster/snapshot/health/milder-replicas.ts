/**
 * Finds the replicas whose flags are milder than the leader's, as during a rollout. Commands take the flags from the webhook configuration,
 * which the leader writes, but any replica may get the call. Pure.
 *
 * Only `--enforcement` and `--leases-only` matter. Commands read the stand-in and fences from their objects, and never count on
 * `--inspect-renewals`.
 */
import { labelsOf } from '../../../../kube-client/resource.ts';
import { defaultEnforcementOf, enforcementLabel } from '../../../../policy/built-in.ts';
import { printable } from '../../../../text/print/text.ts';
import { joinWords } from '../../../../text/print/words.ts';
import { enforcementFlagOf, isLeasesOnly } from '../../../../webhook/registration/webhook-configuration.ts';
import {
  readReplicaReports,
  type ReplicaFlags,
  type ReplicaReport,
} from '../../../../webhook/replica/presence.ts';
import { whyOutdated, type ReplicaVersions } from './outdated-replicas.ts';
import { replicasThatMayAnswer } from './replica-pods.ts';
import { foundOrNull } from '../object-read.ts';
import type { HealthObjects } from '../own-objects.ts';

/** Why some replicas may let a theft pass that the leader would reject, and what ends that. Both are clauses. */
export interface MilderReplicas {
  readonly why: string;
  readonly awaited: string;
}

/** Names the milder replicas and their flags. Null if none is known to be milder. */
export function describeMilderReplicas(
  objects: HealthObjects,
  live: readonly ReplicaReport[],
  versions: ReplicaVersions,
): MilderReplicas | null {
  const { roster, replicaPods } = objects;
  const milder = replicasThatMayAnswer(readReplicaReports(foundOrNull(roster)), replicaPods, live)
    .flatMap(({ name, flags }) => (flags ? { name, flags: milderOf(flags, objects) } : []))
    .filter(({ flags }) => flags.length > 0);
  if (milder.length === 0) return null;
  const outdated = milder.filter(({ name }) => whyOutdated(name, versions) !== null);
  if (outdated.length > 0) {
    const why = mayStillAnswer(outdated);
    return { why, awaited: `the milder replicas to stop (${why})` };
  }
  // Replicas with the Deployment's flags stay, and the leader is the one that is behind.
  const why = versions.flags ? `new replicas already answer with ${flagsIn(milder)}` : mayStillAnswer(milder);
  return { why, awaited: `the rollout to end (${why})` };
}

interface MilderReplica {
  readonly name: string;
  readonly flags: readonly string[];
}

function mayStillAnswer(replicas: readonly MilderReplica[]): string {
  const names = printable(joinWords(replicas.map(({ name }) => name)));
  return `${names} may still answer with ${flagsIn(replicas)}`;
}

function flagsIn(replicas: readonly MilderReplica[]): string {
  return joinWords([...new Set(replicas.flatMap(({ flags }) => flags))]);
}

function milderOf(flags: ReplicaFlags, { configuration, namespaceObject }: HealthObjects): readonly string[] {
  const stored = foundOrNull(configuration);
  const labels = labelsOf(foundOrNull(namespaceObject));
  // The label overrides the flag of every replica.
  const decides = !(enforcementLabel in labels) && enforcementFlagOf(stored) === 'Deny';
  const enforcement = defaultEnforcementOf({ [enforcementLabel]: flags.enforcement });
  return [
    decides && enforcement !== 'Deny' && `--enforcement=${enforcement}`,
    flags.leasesOnly && !isLeasesOnly(stored) && '--leases-only',
  ].filter((each) => each !== false);
}
