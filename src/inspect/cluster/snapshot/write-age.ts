/** Finds out how long ago an object was last written. Pure. */
import type { KubeObject } from '../../../kube-client/objects.ts';
import { timestampToUnixMs } from '../../../kube-client/unix-ms.ts';

/** The time since the last write, or Infinity if it is not known. It is absolute, because a future time only shows that clocks differ. */
export function ageMsOf(object: KubeObject | null, { nowMs }: { readonly nowMs: number }): number {
  const stamps = (object?.metadata?.managedFields ?? []).map((each) => timestampToUnixMs(each.time));
  return Math.abs(nowMs - Math.max(...stamps.filter((each) => each !== null)));
}
