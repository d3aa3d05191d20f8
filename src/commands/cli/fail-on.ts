/** A check with `--fail-on` whose filter can match nothing would pass for ever, so it is wrong usage. */
import { forEachListedObject, isNamespaceMissing, nullOnKubeError } from '../../inspect/cluster/read.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { namespaces } from '../../kube-client/resources.ts';
import { usageError, type LockwardenError } from '../../runtime/errors.ts';
import { didYouMean } from '../../text/input/nearest.ts';

export function cannotFail(why: string): LockwardenError {
  return usageError(`--fail-on could find nothing, because ${why}`);
}

/** @throws LockwardenError if the cluster says that the namespace does not exist */
export async function requireNamespace(client: KubeClient, namespace: string): Promise<void> {
  if (!(await isNamespaceMissing(client, namespace))) return;
  const names: string[] = [];
  const all = { ...namespaces, metadataOnly: true };
  await nullOnKubeError(forEachListedObject(client, all, ({ name }) => void names.push(name)));
  const hint = didYouMean(namespace, names) || '; check the name after -n';
  throw cannotFail(`the namespace \`${namespace}\` does not exist${hint}`);
}
