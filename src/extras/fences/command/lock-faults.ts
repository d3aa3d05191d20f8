/** Finds the weaknesses of one lock's fences, for `explain`. */
import { nullOnErrorKind } from '../../../kube-client/errors.ts';
import { listWithoutPaging } from '../../../kube-client/list.ts';
import type { KubeClient } from '../../../kube-client/client.ts';
import type { LockRef } from '../../../core/lock.ts';
import { lockFenceResource } from '../api.ts';
import { describeFenceGap, findFenceGaps } from '../gaps.ts';
import { installedFences } from '../installed.ts';
import { readServedResources } from '../served.ts';
import { unwrittenReasons } from '../status.ts';
import { textAt } from '../../../general/json.ts';
import { readAdmissionPolicies, readFenceLeases, findMissingNamespaces } from './reading.ts';
import { impersonationUnknownMessage, canImpersonate } from './read-impersonation.ts';
import { describeFence, fencePolicyNamePrefix } from '../../../webhook/registration/fence-names.ts';
import type { FencedLock } from '../../../inspect/cluster/reading/seams.ts';

/** LIMIT: at most this many fences that are not in force are listed, because a namespace may have any number. */
const fencesMax = 5;

const unsafeRelease =
  'if the program impersonates, `ReleaseSilent` lets two leaders write at once: it releases the lock of a leader that may still run (use `Release`, which needs a proof of death)';

/** Reads the problems of the lock's fences. `fenced` is null if it has no installed fence. @throws KubeError */
export async function readFenceFaults(
  client: KubeClient,
  lock: LockRef,
  fenced: FencedLock | null,
): Promise<readonly string[]> {
  return [
    ...(fenced === null ? [] : await fenceFaults(client, lock, fenced)),
    ...(lock.kind === 'Lease' ? await unwrittenFences(client, lock) : []),
  ];
}

/** Says why LockFences of this lock have no ValidatingAdmissionPolicy. The check of installed fences does not see them. */
async function unwrittenFences(client: KubeClient, { namespace, name }: LockRef): Promise<readonly string[]> {
  const fences = await listWithoutPaging(client, { ...lockFenceResource, namespace }).catch(
    nullOnErrorKind('not-found', 'forbidden'),
  );
  // The spec of an invalid LockFence may have any shape.
  return (fences ?? [])
    .filter(({ spec }) => textAt(spec, 'lock') === name)
    .flatMap(({ metadata, status }) =>
      (status?.conditions ?? [])
        .filter(({ reason }) => unwrittenReasons.includes(reason))
        .map(({ message }) => `${describeFence({ namespace, name: metadata?.name ?? '' })}: ${message}`),
    )
    .slice(0, fencesMax);
}

async function fenceFaults(client: KubeClient, lock: LockRef, found: FencedLock): Promise<readonly string[]> {
  const admission = await readAdmissionPolicies(client);
  if (admission === null)
    return ['whether its fences work is not known, because you may not list ValidatingAdmissionPolicies'];
  const { policies } = admission;
  const ofNamespace = admission.bindings.filter(
    (binding) =>
      (binding.spec?.policyName ?? '').startsWith(fencePolicyNamePrefix) &&
      binding.spec?.paramRef?.namespace === lock.namespace,
  );
  const bindings = ofNamespace.filter((binding) => binding.spec?.paramRef?.name === lock.name);
  const fences = installedFences(policies, bindings);
  const [served, leases, namespaces, impersonation] = await Promise.all([
    readServedResources(client, fences),
    readFenceLeases(client, lock, found),
    findMissingNamespaces(client, fences),
    Promise.all(fences.map((fence) => canImpersonate(client, fence))),
  ]);
  const facts = { ...leases, ...namespaces, served, fences: installedFences(policies, ofNamespace) };
  const releasesSilent = found.effective?.deadHolder.action === 'ReleaseSilent';
  const withoutPolicy = bindings.filter((binding) => installedFences(policies, [binding]).length === 0);
  return [
    ...new Set(
      withoutPolicy.map(
        (binding) =>
          `${binding.spec?.policyName ?? ''} rejects nobody: its ValidatingAdmissionPolicy is missing, or is not that of a fence`,
      ),
    ),
    ...fences.flatMap((fence, index) => {
      const mayImpersonate = impersonation[index] ?? null;
      const gaps = findFenceGaps(fence, { ...facts, mayImpersonate }).map(describeFenceGap);
      const unread = mayImpersonate === null ? [impersonationUnknownMessage] : [];
      const isUnsafe = releasesSilent && fence.enforcement === 'Deny' && mayImpersonate !== false;
      return [...gaps, ...unread, ...(isUnsafe ? [unsafeRelease] : [])].map(
        (clause) => `${describeFence(fence)}: ${clause}`,
      );
    }),
    ...leases.unread,
    ...namespaces.unread,
  ];
}
