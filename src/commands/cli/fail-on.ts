/** Parses `--fail-on`, and reports a usage error if its filter can match nothing, because such a check would pass for ever. */
import { lockKinds } from '../../core/lock.ts';
import { forEachListed, isNamespaceMissing, listServed } from '../../inspect/cluster/reading/read.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { lockResources, type LockObject } from '../../kube-client/lock-resources.ts';
import { namespaces } from '../../kube-client/resources.ts';
import { usageError, type LockwardenError } from '../../runtime/errors.ts';
import { didYouMean } from '../../text/input/nearest.ts';
import type { ParsedLockArgument } from './lock-name.ts';
import { nullOnKubeError } from '../../kube-client/errors.ts';
import { enforcementActions, type Enforcement } from '../../core/reasons.ts';
import { parseFlagChoiceList } from './choice.ts';

export function uselessFailOnError(why: string): LockwardenError {
  return usageError(`--fail-on could find nothing, because ${why}`);
}

/** Parses the value of `--fail-on` for `review` and `replay`. */
export function parseFailOn(text: string | undefined): readonly Enforcement[] {
  return parseFlagChoiceList('--fail-on', text, [...enforcementActions, 'any'], enforcementActions);
}

/**
 * Checks that the namespace to which `--fail-on` applies exists.
 *
 * @throws LockwardenError if the cluster says that the namespace does not exist
 */
export async function requireNamespace(client: KubeClient, namespace: string): Promise<void> {
  if (!(await isNamespaceMissing(client, namespace))) return;
  const names: string[] = [];
  const all = { ...namespaces, metadataOnly: true };
  await nullOnKubeError(forEachListed(client, all, ({ name }) => void names.push(name)));
  const hint = didYouMean(namespace, names) || '; check the name after -n';
  throw uselessFailOnError(`the namespace \`${namespace}\` does not exist${hint}`);
}

/**
 * Checks that the lock to which `--fail-on` applies exists.
 *
 * @throws LockwardenError if the cluster shows that no lock has the name. One that cannot be listed may exist.
 */
export async function requireLock(
  client: KubeClient,
  { kind, namespace, name }: ParsedLockArgument,
): Promise<void> {
  for (const each of kind === null ? lockKinds : [kind]) {
    const named = { ...lockResources[each], namespace, fieldSelector: `metadata.name=${name}` };
    const listed = await nullOnKubeError(listServed<LockObject>(client, named));
    if (listed === null || listed.some(({ metadata }) => metadata?.name === name)) return;
  }
  throw uselessFailOnError(
    `no lock \`${name}\` exists, and no record names one; check the name after --lock`,
  );
}
