/**
 * Tells a quiet watch from a dead one. An API server sends no bookmarks for a kind that nobody writes, unless etcd reports its progress,
 * which by default it does every ten minutes.
 * SOURCE: https://github.com/kubernetes/kubernetes/issues/75474
 */
import type { KubeClient } from './client.ts';
import { KubeError } from './errors.ts';
import { listPages } from './list.ts';
import { isOlderResourceVersion, type WatchedObject, type WatchedResource } from './resource.ts';

/** How far a watch has come: its version, and the number of objects that pass the resource's filter. */
export interface WatchProgress {
  readonly version: string;
  readonly tracked: number;
}

/** Whether a list shows that a watch has missed nothing. Null if the list fails. It stops at the first page with a later write. */
export async function isWatchUpToDate<T>(
  client: KubeClient,
  resource: WatchedResource<T>,
  { version, tracked }: WatchProgress,
  signal: AbortSignal,
  isSmall?: boolean,
): Promise<boolean | null> {
  const missed = new AbortController();
  let listed = 0;
  const compare = (objects: readonly WatchedObject<T>[], listVersion: string): void => {
    const isRestored = isOlderResourceVersion(listVersion, version);
    if (isRestored || objects.some((each) => isOlderResourceVersion(version, each.resourceVersion)))
      missed.abort();
    listed += objects.filter(({ object }) => resource.passes?.(object) ?? true).length;
  };
  try {
    await listPages(client, resource, compare, AbortSignal.any([signal, missed.signal]), isSmall);
  } catch (error) {
    if (error instanceof KubeError) return missed.signal.aborted ? false : null;
    throw error;
  }
  return !missed.signal.aborted && listed === tracked;
}
