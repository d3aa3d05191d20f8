/** Finds the writes that a fence lets pass although its author wants them refused. Its status, `lint`, `explain` and `prove` all ask here. Pure. */
import { quote } from '../../core/message.ts';
import type { Path } from '../../text/input/yaml.ts';
import { didYouMean } from '../../policy/lint/finding.ts';
import type { Holding } from '../../policy/lint/lock-out.ts';
import { workloadOf, type FenceEntry, type LockFence } from './api.ts';
import { identityPattern, isIdentityOf, workloadNameMax } from './pods.ts';
import { describeResource, isProtectable, protectedBy } from './resources.ts';
import type { Served } from './served.ts';

export interface FenceGap {
  /** Also the reason of the fence's condition. */
  readonly kind: 'HolderNotRecognised' | 'LongWorkloadName' | 'UnknownResource' | 'UnlabelledWrites';
  /** The writes that pass: every write, all writes of a resource, or only those of a subresource. */
  readonly extent: 'whole' | 'entry' | 'subresource';
  readonly path: Path;
  readonly why: string;
  readonly suggestion: string;
}

export interface FenceHolder {
  readonly identity: string;
  /** The user name of the pod that holds the lock; null: not known. */
  readonly username: string | null;
}

export function fenceHolderOf({ record, requester }: Holding): FenceHolder {
  const identity = record.holder ?? '';
  // A pod that appoints a holder is not the holder.
  const isOwn = requester?.pod != null && isIdentityOf(requester.pod.name, identity);
  return { identity, username: isOwn ? requester.username : null };
}

export interface FenceFacts {
  readonly served: Served;
  /** Null: nobody holds the lock, or that is not known. */
  readonly holder: FenceHolder | null;
}

/** A fence, and the pattern of the identities that it takes for its pods. By default it is the one that this version writes. */
export type Recognising = LockFence & { readonly identities?: string };

/** The widest gaps come first. */
export function gapsOf(fence: Recognising, { served, holder }: FenceFacts): readonly FenceGap[] {
  const pathOf = (index: number): Path => ['spec', 'writes', index];
  return [
    ...(holder === null ? nameGaps(fence) : holderGaps(fence, holder)),
    ...fence.writes.flatMap((entry, index) => resourceGaps(entry, served, pathOf(index))),
    ...fence.writes.flatMap((entry, index) => labelGaps(entry, served, pathOf(index))),
  ];
}

function nameGaps(fence: LockFence): readonly FenceGap[] {
  if (workloadOf(fence).length <= workloadNameMax) return [];
  const why = `it refuses nobody if its workload is a Deployment: after a name of more than ${workloadNameMax} characters, Kubernetes shortens the names of pods until they cannot be told from those of other workloads`;
  const suggestion = 'give the Deployment a shorter name';
  return [{ kind: 'LongWorkloadName', extent: 'whole', path: ['spec', 'candidates'], why, suggestion }];
}

function holderGaps(fence: Recognising, { identity, username }: FenceHolder): readonly FenceGap[] {
  const { namespace, candidates, identities = identityPattern(workloadOf(fence)) } = fence;
  const gap = { kind: 'HolderNotRecognised', extent: 'whole', path: ['spec', 'candidates'] } as const;
  if (!new RegExp(identities).test(identity)) {
    const tooLong = nameGaps(fence);
    if (tooLong.length > 0) return tooLong;
    if (new RegExp(identityPattern(workloadOf(fence))).test(identity)) {
      const why = 'it refuses nobody: an earlier lockwarden wrote it, and did not know shortened pod names';
      return [{ ...gap, why, suggestion: 'print it with `lockwarden fence` and apply it again' }];
    }
    const why = `it refuses nobody: the holder ${quote(identity)} does not begin with the name of a pod of \`${workloadOf(fence)}\``;
    const suggestion =
      'correct `candidates.workload`, or let the candidates use their pod’s name instead of a node’s name or a UUID';
    return [{ ...gap, why, suggestion }];
  }
  if (username === null || username === `system:serviceaccount:${namespace}:${candidates.serviceAccount}`)
    return [];
  const why = `it refuses nobody: the holder is ${quote(username)}, not the ServiceAccount \`${candidates.serviceAccount}\` of \`${namespace}\``;
  return [{ ...gap, why, suggestion: 'correct `candidates.serviceAccount`' }];
}

function resourceGaps({ apiGroups = [''], resources }: FenceEntry, served: Served, entry: Path): FenceGap[] {
  const gap = { kind: 'UnknownResource', extent: 'entry' } as const;
  const missingGroups = apiGroups.flatMap((group, index) => {
    if (served.get(group)?.size !== 0) return [];
    const why = `it has no effect on the API group \`${group}\`, which does not exist`;
    const suggestion = 'correct the name, or install its CRDs';
    return { ...gap, path: [...entry, 'apiGroups', index], why, suggestion };
  });
  const groups = apiGroups.filter((group) => served.get(group)?.size !== 0);
  const missingResources = resources.flatMap((name, index) => {
    const path = [...entry, 'resources', index];
    const candidates = groups.filter((group) => name === '*' || (served.get(group)?.has(name) ?? true));
    if (groups.length === 0 || candidates.some((group) => isProtectable(group, name))) return [];
    if (candidates.length > 0)
      return {
        ...gap,
        path,
        why: `it has no effect on \`${name}\`, which no fence protects`,
        suggestion: 'remove it',
      };
    const names = groups.map((group) => `\`${describeResource(group, name)}\``).join(' or ');
    const known = groups.flatMap((group) => [...(served.get(group)?.keys() ?? [])]);
    const suggestion =
      didYouMean(name, known) ??
      'give a plural name from `kubectl api-resources`, and its group in `apiGroups`';
    return { ...gap, path, why: `it has no effect on ${names}, which does not exist`, suggestion };
  });
  return [...missingGroups, ...missingResources];
}

/** The API server shows admission a Scale, an Eviction or a Binding for these, without the labels of the object. */
const unlabelled = ['scale', 'eviction', 'binding'];

function labelGaps(entry: FenceEntry, served: Served, path: Path): readonly FenceGap[] {
  if (Object.keys(entry.objects ?? {}).length === 0) return [];
  const missed = protectedBy(entry, served).flatMap(({ name, subresources }) =>
    subresources.filter((each) => unlabelled.includes(each)).map((each) => `${name}/${each}`),
  );
  if (missed.length === 0) return [];
  const why = `it does not refuse writes to ${missed.sort().join(', ')}: they carry no labels, so \`objects\` never selects them`;
  const suggestion = 'if the leader uses them, narrow this entry with `namespaces` instead of `objects`';
  return [{ kind: 'UnlabelledWrites', extent: 'subresource', path: [...path, 'objects'], why, suggestion }];
}
