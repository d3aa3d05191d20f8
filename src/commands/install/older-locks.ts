/** Says what the component leases-only changes for the ConfigMap and Endpoints locks of a cluster. */
import { annotationLockKinds, describeLock, lockKindApiInfo } from '../../core/lock.ts';
import { LockLoader } from '../../inspect/cluster/reading/lock-loader.ts';
import { isOlderLockInUse } from '../../inspect/cluster/rows/older-locks.ts';
import { loadPolicies } from '../../inspect/cluster/reading/policies.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import { ClusterReader } from '../../inspect/cluster/reading/cluster-reader.ts';
import { KubeError, resultOrKubeError } from '../../kube-client/errors.ts';
import { leasesOnlyComponent } from '../../policy/leases-only.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { countWithNoun } from '../../text/print/words.ts';

/** LIMIT: more would push the other warnings off the screen. */
const namedMax = 10;

/**
 * Warns of each lock that would go unprotected. The installation goes on, as it does with Helm and kustomize.
 *
 * @param components those that the installation has after this run, and `before` those that it had
 * @throws KubeError if the API server does not answer
 */
export async function olderLockWarnings(
  scope: Omit<ReadScope, 'namespace'>,
  components: readonly string[],
  before: readonly string[],
): Promise<readonly string[]> {
  if (components.includes(leasesOnlyComponent))
    return warningsIn(await ClusterReader.begin({ ...scope, namespace: null }));
  return before.includes(leasesOnlyComponent)
    ? [
        `Without ${leasesOnlyComponent}, lockwarden’s account may again read and intercept all ConfigMaps and Endpoints`,
      ]
    : [];
}

async function warningsIn(reading: ClusterReader): Promise<readonly string[]> {
  const loader = new LockLoader(reading);
  const unlisted = new Array<string>();
  for (const kind of annotationLockKinds) {
    const result = await resultOrKubeError(loader.listKind(reading, kind));
    if (result instanceof KubeError)
      unlisted.push(
        `Warning: ${lockKindApiInfo[kind].plural} could not be searched for locks: ${result.message}`,
      );
  }
  const { store } = await loadPolicies(reading);
  const inUse = [...loader.locks.all()]
    .filter(({ lock, last }) => isOlderLockInUse(store, lock, last?.state ?? null, loader.now()))
    .map(({ lock }) => describeLock(lock))
    .sort();
  const more = inUse.length - namedMax;
  return [
    ...inUse
      .slice(0, namedMax)
      .map((lock) => `Warning: ${lock} is in use, and ${leasesOnlyComponent} does not protect it`),
    ...(more > 0
      ? [
          `Warning: the same holds for ${countWithNoun(more, 'more lock')}, which ${inlineStep`lockwarden locks -A`} lists`,
        ]
      : []),
    ...unlisted,
  ];
}
