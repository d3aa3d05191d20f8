/**
 * Lists and parses the LockFences of a cluster. The spec of a fence that is certain to exceed its namespace's quota is not kept, so that
 * many large fences cannot exhaust the memory.
 */
import type { KubeClient } from '../../../kube-client/client.ts';
import { listPages } from '../../../kube-client/list.ts';
import type { WatchedObject } from '../../../kube-client/resource.ts';
import { parseJson } from '../../../general/json.ts';
import { apiVersion } from '../../../policy/api.ts';
import { storedSlipsOf } from '../../../policy/stored-slips.ts';
import {
  lockFenceKind,
  lockFenceResource,
  type FenceStatus,
  type LockFence,
  type LockFenceObject,
} from '../api.ts';
import {
  fenceBindingsMax,
  countFenceNames,
  fenceNamesMax,
  tooManyBindingsMessage,
  tooManyNamesMessage,
} from '../limits.ts';
import { parseFence } from '../parse.ts';
import { checkedFenceKind } from '../slips.ts';
import { notReadyCondition, overQuotaCondition, unwrittenReasons, type ReadyCondition } from '../status.ts';
import { describeFault } from '../../../policy/policy.ts';

export interface ListedFence {
  readonly namespace: string;
  readonly name: string;
  readonly generation: number | undefined;
  readonly createdAt: string;
  readonly status: Omit<FenceStatus, 'lastValid'>;
  /** The generation in `status.lastValid`. */
  readonly savedGeneration: number | undefined;
  /** The version to enforce, or a condition that says why there is none: the fence is invalid or over the quota. */
  content: LockFence | ReadyCondition;
  /** Set if the fence is invalid, and `content` is its last valid version, which has this generation. */
  readonly fallback?: { readonly generation: number; readonly invalid: ReadyCondition };
}

export const isFence = (content: ListedFence['content']): content is LockFence => 'lock' in content;

type Version = Pick<ListedFence, 'content' | 'fallback'>;

/**
 * Lists all LockFences, by namespace and oldest first.
 * @throws KubeError
 */
export async function listFences(
  client: KubeClient,
  isUnlimited: (namespace: string) => boolean,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, readonly ListedFence[]>> {
  const byNamespace = new Map<string, ListedFence[]>();
  const add = (watched: WatchedObject<LockFenceObject>): void => {
    const { namespace, name, object } = watched;
    const fences = byNamespace.getOrInsert(namespace, []);
    const createdAt = object.metadata?.creationTimestamp ?? '';
    const position = fences.findLastIndex((other) => other.createdAt <= createdAt) + 1;
    const isLimited = !isUnlimited(namespace);
    const tooMany = overQuotaCondition(namespace, tooManyBindingsMessage);
    const isTooMany = isLimited && position >= fenceBindingsMax;
    const version = isTooMany ? { content: tooMany } : versionOf(watched, isLimited);
    const generation = object.metadata?.generation;
    const { lastValid, ...status } = object.status ?? {};
    const savedGeneration = lastValid?.generation;
    fences.splice(position, 0, {
      namespace,
      name,
      generation,
      createdAt,
      status,
      savedGeneration,
      ...version,
    });
    // Each fence needs at least one binding, so one that is pushed this far back is over the quota whatever its spec is.
    const displaced = fences[fenceBindingsMax];
    if (isLimited && displaced !== undefined) displaced.content = tooMany;
  };
  await listPages(client, lockFenceResource, (page) => page.forEach(add), signal);
  return byNamespace;
}

/** Chooses the version to enforce: the current one, or the last valid one if that is invalid. */
function versionOf(watched: WatchedObject<LockFenceObject>, isLimited: boolean): Version {
  const lastValid = lastValidOf(watched.object);
  const slips = storedSlipsOf(watched.object, checkedFenceKind, lastValid?.spec ?? null);
  const current =
    slips.length > 0
      ? notReadyCondition('Invalid', slips.map(describeFault).join('; '))
      : contentOf(watched, watched.object.spec, isLimited);
  if (isFence(current) || current.reason !== 'Invalid') return { content: current };
  if (lastValid === null) return { content: current };
  const content = contentOf(watched, lastValid.spec, isLimited);
  if (!isFence(content)) return { content: current };
  return { content, fallback: { generation: lastValid.generation, invalid: current } };
}

/**
 * The last version whose admission policy was written. If the condition `Ready` says that of the current generation, it is the current
 * spec, even one with a dropped field: a stored status may lack `lastValid`. Otherwise it is the one in `status.lastValid`.
 */
function lastValidOf({
  metadata,
  spec,
  status,
}: LockFenceObject): { generation: number; spec: unknown } | null {
  const generation = metadata?.generation ?? 0;
  const ready = status?.observedGeneration === generation ? status.conditions?.[0] : undefined;
  if (ready !== undefined && !unwrittenReasons.includes(ready.reason)) return { generation, spec };
  const saved = status?.lastValid;
  return saved === undefined ? null : { generation: saved.generation, spec: parseJson(saved.spec) };
}

/** LIMIT: a fence with more names is not validated. It is far over the quota, and that would take too long. */
const checkedNamesMax = 4 * fenceNamesMax;

function contentOf(
  { namespace, name }: WatchedObject<LockFenceObject>,
  spec: unknown,
  isLimited: boolean,
): ListedFence['content'] {
  if (isLimited && countFenceNames(spec) > checkedNamesMax)
    return overQuotaCondition(namespace, tooManyNamesMessage);
  const parsed = parseFence({
    apiVersion,
    kind: lockFenceKind.kind,
    metadata: { namespace, name },
    spec,
  });
  if ('faults' in parsed)
    return notReadyCondition(
      'Invalid',
      parsed.faults.map(({ path, message }) => `${path.join('.')}: ${message}`).join('; '),
    );
  return isLimited && countFenceNames(spec) > fenceNamesMax
    ? overQuotaCondition(namespace, tooManyNamesMessage)
    : parsed.fence;
}
