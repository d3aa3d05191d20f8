/**
 * Checks with a list whether a silent watch has missed events, or simply had nothing to report. Bookmarks cannot settle that: an API server
 * sends none for a resource that nobody writes, unless etcd reports its progress, which by default it does every ten minutes.
 * SOURCE: https://github.com/kubernetes/kubernetes/issues/75474
 */
import type { KubeClient } from './client.ts';
import { KubeError } from './errors.ts';
import { listPages } from './list.ts';
import { isOlderVersion, type WatchedObject, type WatchedResource } from './resource.ts';

/** How far a watch has come. `tracked` counts the objects that pass the client-side filter. */
interface WatchProgress {
  readonly version: string;
  readonly tracked: number;
}

/** Whether the watch has missed nothing up to the list's `version`, has missed a write, or the list has failed. */
type Comparison =
  | { readonly kind: 'current'; readonly version: string }
  | { readonly kind: 'behind' | 'failed' };

/** Compares a watch with a fresh list. The list stops at the first page with an object that is newer than `version`. */
export async function compareWithList<T>(
  client: KubeClient,
  resource: WatchedResource<T>,
  { version, tracked }: WatchProgress,
  signal: AbortSignal,
  { isSmall }: { readonly isSmall?: boolean } = {},
): Promise<Comparison> {
  const missed = new AbortController();
  let listed = 0;
  let confirmed = version;
  const compare = (objects: readonly WatchedObject<T>[], listVersion: string): void => {
    confirmed = listVersion;
    const isRestored = isOlderVersion(listVersion, version);
    if (isRestored || objects.some((each) => isOlderVersion(version, each.resourceVersion))) missed.abort();
    listed += objects.filter(({ object }) => resource.passes?.(object) ?? true).length;
  };
  try {
    await listPages(client, resource, compare, AbortSignal.any([signal, missed.signal]), isSmall);
  } catch (error) {
    if (error instanceof KubeError) return { kind: missed.signal.aborted ? 'behind' : 'failed' };
    throw error;
  }
  if (missed.signal.aborted || listed !== tracked) return { kind: 'behind' };
  return { kind: 'current', version: confirmed };
}
