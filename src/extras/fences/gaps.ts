/**
 * Finds the *gaps* of a fence: the cases in which it does not do what its author wants. The LockFence's status and the commands `lint`,
 * `explain` and `fence prove` all use this file. Pure.
 */
import { quoteUntrustedText } from '../../core/message.ts';
import { releaseStep } from '../../core/step.ts';
import type { FieldPath } from '../../text/input/yaml.ts';
import { spellingAdvice } from '../../features/lint/finding.ts';
import { formatStep, inlineStep } from '../../text/print/advice.ts';
import { fenceWorkloadOf, type FenceEntry, type LockFence } from './api.ts';
import type { FenceLockHolder, FenceLeases } from './lease-facts.ts';
import { fencesConflict } from './overlaps.ts';
import { holderIdentityPattern, workloadNameLengthMax } from './pods.ts';
import { builtInResources, kubectlResourceName, isFenceable, resourcesProtectedBy } from './resources.ts';
import type { ServedResources } from './served.ts';

export interface FenceGap {
  /** Also the `reason` of the `Ready` condition. */
  readonly kind:
    | 'HolderNotRecognised'
    | 'LongWorkloadName'
    | 'TokenWithoutPod'
    | 'OtherLock'
    | 'UnknownResource'
    | 'UnknownNamespace'
    | 'LockRunOut'
    | 'MayImpersonate'
    | 'UnlabelledWrites';
  /** Whether somebody must correct it. The other gaps affect few writes, may never matter, or end with the next election. */
  readonly isFault: boolean;
  readonly path: FieldPath;
  readonly why: string;
  readonly suggestion: string;
}

/** What is known about a fence's surroundings, apart from the fence itself. */
export interface FenceFacts extends FenceLeases {
  readonly served: ServedResources;
  readonly lacksNamespace?: ((name: string) => boolean) | undefined;
  /** All fences in the same namespace. */
  readonly fences?: readonly LockFence[];
  /** Whether the candidates' ServiceAccount may impersonate others. Null if that could not be checked. */
  readonly mayImpersonate?: boolean | null;
}

/** A fence with two values that only a stored admission policy has. If they are absent, those that `lockwarden fence` would print apply. */
export type StoredFence = LockFence & {
  /** The regular expression by which the policy recognises the holder identities of the workload's pods. */
  readonly identities?: string | undefined;
  /** The renew time that the policy treats as expired. While the lock has it, the fence rejects nothing. */
  readonly expiredRenewal?: string | undefined;
};

/** Lists the gaps of a fence. Those that affect the most writes come first, and faults before the others. */
export function findFenceGaps(fence: StoredFence, facts: FenceFacts): readonly FenceGap[] {
  const { served, holder } = facts;
  const pathOf = (index: number): FieldPath => ['spec', 'writes', index];
  return [
    ...(holder === null ? nameGaps(fence) : holderGaps(fence, holder)),
    ...otherLockGaps(fence, facts),
    ...fence.writes.flatMap((entry, index) => resourceGaps(entry, served, pathOf(index))),
    ...fence.writes.flatMap((entry, index) => namespaceGaps(entry, facts, pathOf(index))),
    ...expiryGaps(fence, holder),
    ...(facts.mayImpersonate === true ? [impersonationGapOf(fence)] : []),
    ...fence.writes.flatMap((entry, index) => labelGaps(entry, served, pathOf(index))),
  ];
}

export function describeFenceGap({ why, suggestion }: FenceGap): string {
  return `${why} (${suggestion})`;
}

function nameGaps(fence: LockFence): readonly FenceGap[] {
  if (fenceWorkloadOf(fence).length <= workloadNameLengthMax) return [];
  const why = `it rejects nobody if its workload is a Deployment: after a name of more than ${workloadNameLengthMax} characters, Kubernetes shortens the names of pods until they cannot be told from those of other workloads`;
  const suggestion = 'give the Deployment a shorter name';
  return [{ kind: 'LongWorkloadName', isFault: true, path: ['spec', 'candidates'], why, suggestion }];
}

function holderGaps(fence: StoredFence, holder: FenceLockHolder): readonly FenceGap[] {
  const { identity, username, lacksPodToken = false } = holder;
  const { namespace, candidates, identities = holderIdentityPattern(fenceWorkloadOf(fence)) } = fence;
  const gap = { kind: 'HolderNotRecognised', isFault: true, path: ['spec', 'candidates'] } as const;
  if (!new RegExp(identities).test(identity)) {
    const tooLong = nameGaps(fence);
    if (tooLong.length > 0) return tooLong;
    if (new RegExp(holderIdentityPattern(fenceWorkloadOf(fence))).test(identity)) {
      const why = 'it rejects nobody: an earlier lockwarden wrote it, and did not know shortened pod names';
      return [
        { ...gap, why, suggestion: `print it with ${inlineStep`lockwarden fence FILE`} and apply it again` },
      ];
    }
    const why = `it rejects nobody: the holder ${quoteUntrustedText(identity)} does not begin with the name of a pod of \`${fenceWorkloadOf(fence)}\``;
    const suggestion =
      'correct `candidates.workload`, or let the candidates use their pod’s name instead of a node’s name or a UUID';
    return [{ ...gap, why, suggestion }];
  }
  if (lacksPodToken) {
    const why =
      'it rejects nobody: the holder uses no token that is bound to its pod, so the API server cannot tell the candidates apart';
    const suggestion =
      'let the pods use the token that Kubernetes mounts, instead of a Secret or a kubeconfig';
    return [{ ...gap, kind: 'TokenWithoutPod', why, suggestion }];
  }
  if (username === null || username === `system:serviceaccount:${namespace}:${candidates.serviceAccount}`)
    return [];
  const why = `it rejects nobody: the holder is ${quoteUntrustedText(username)}, not the ServiceAccount \`${candidates.serviceAccount}\` of \`${namespace}\``;
  return [{ ...gap, why, suggestion: 'correct `candidates.serviceAccount`' }];
}

function otherLockGaps(fence: LockFence, { holder, liveLeases = [], fences = [] }: FenceFacts): FenceGap[] {
  const workload = fenceWorkloadOf(fence);
  const candidate = new RegExp(holderIdentityPattern(workload));
  const other = liveLeases.find(({ name, identity }) => {
    const pod = candidate.exec(identity)?.[0].replace(/[^a-z0-9]$/, '');
    // A Lease that is named after its holder's pod only shows that this pod is alive, and is no lock.
    if (name === fence.lock || pod === undefined || name.includes(pod)) return false;
    // If the second Lease has its own fence for other resources, the author has said which lock protects what.
    const own = fences.filter(({ lock }) => lock === name);
    return own.length === 0 || own.some((each) => fencesConflict(fence, each));
  });
  if (other === undefined) return [];
  const gap = { kind: 'OtherLock', isFault: true, path: ['spec', 'lock'] } as const;
  const held = `a pod of \`${workload}\` holds lease/${other.name}`;
  if (holder === null || holder.expiredRenewal !== undefined) {
    const why = `it stops no late writes: ${held}, and none holds lease/${fence.lock}`;
    return [{ ...gap, why, suggestion: 'if the lock was renamed, correct `lock`' }];
  }
  const why = `it can reject a rightful leader: ${held} too, and the two locks can go to different pods`;
  const suggestion =
    'give each lock a fence for the resources that only its leader writes, or remove the fence';
  return [{ ...gap, why, suggestion }];
}

function expiryGaps(fence: StoredFence, holder: FenceLockHolder | null): readonly FenceGap[] {
  if (holder?.expiredRenewal === undefined) return [];
  const { namespace, lock, expiredRenewal } = fence;
  const gap = { kind: 'LockRunOut', isFault: false, path: ['spec', 'lock'] } as const;
  if (expiredRenewal === holder.expiredRenewal) {
    const why = `it rejects nobody, because lease/${lock} has expired`;
    return [{ ...gap, why, suggestion: 'the next renewal or takeover puts it in force again' }];
  }
  const why = `lease/${lock} has expired, but the fence still applies when other pods delete, scale, evict or remove a finalizer`;
  const suggestion = `if no pod takes the lock, free it with \`${formatStep(releaseStep({ kind: 'Lease', namespace, name: lock }))}\``;
  return [{ ...gap, why, suggestion }];
}

/**
 * The gap for candidates that may impersonate. It is no fault, because the program may need the permission, as Flux does, or never use it.
 * The fence still covers the writes without impersonation.
 */
export function impersonationGapOf({ candidates }: Pick<LockFence, 'candidates'>): FenceGap {
  const why = `it does not reject writes that a candidate makes as another user: the ServiceAccount \`${candidates.serviceAccount}\` may impersonate, and admission sees only the impersonated user`;
  const suggestion =
    'if the program never impersonates, take that permission away; if it does, an old leader can still make those writes';
  return { kind: 'MayImpersonate', isFault: false, path: ['spec', 'candidates'], why, suggestion };
}

function resourceGaps(
  { apiGroups = [''], resources }: FenceEntry,
  served: ServedResources,
  entry: FieldPath,
): FenceGap[] {
  const gap = { kind: 'UnknownResource', isFault: true } as const;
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
    if (groups.length === 0 || candidates.some((group) => isFenceable(group, name))) return [];
    if (candidates.length > 0)
      return {
        ...gap,
        path,
        why: `it has no effect on \`${name}\`, which no fence protects`,
        suggestion: 'remove it',
      };
    const names = groups.map((group) => `\`${kubectlResourceName(group, name)}\``).join(' or ');
    const known = groups.flatMap((group) => [...(served.get(group)?.keys() ?? [])]);
    const suggestion =
      groupAdvice(name, groups) ??
      spellingAdvice(name, known) ??
      `give a plural name from ${inlineStep`kubectl api-resources`}, and its group in \`apiGroups\``;
    return { ...gap, path, why: `it has no effect on ${names}, which does not exist`, suggestion };
  });
  return [...missingGroups, ...missingResources];
}

/** Names the API group of a built-in resource, if the entry lacks it. */
function groupAdvice(resource: string, listed: readonly string[]): string | null {
  const [group] = [...builtInResources].find(([, resources]) => resources.has(resource)) ?? [];
  if (group === undefined || listed.includes(group)) return null;
  return `put it into an entry with \`apiGroups: [${group || '""'}]\``;
}

function namespaceGaps({ namespaces = [] }: FenceEntry, facts: FenceFacts, entry: FieldPath): FenceGap[] {
  return namespaces.flatMap((name, index) => {
    if (facts.lacksNamespace?.(name) !== true) return [];
    const why = `it protects nothing in the namespace \`${name}\`, which does not exist at present`;
    const suggestion = 'correct the name, or create the namespace: the fence then covers it';
    return {
      kind: 'UnknownNamespace',
      isFault: true,
      path: [...entry, 'namespaces', index],
      why,
      suggestion,
    };
  });
}

/** The subresources for which admission sees a Scale, an Eviction or a Binding, which lacks the labels of the parent object. */
const unlabelled = ['scale', 'eviction', 'binding'];

function labelGaps(entry: FenceEntry, served: ServedResources, path: FieldPath): readonly FenceGap[] {
  if (Object.keys(entry.objects ?? {}).length === 0) return [];
  const missed = resourcesProtectedBy(entry, served).flatMap(({ name, subresources }) =>
    subresources.filter((each) => unlabelled.includes(each)).map((each) => `${name}/${each}`),
  );
  if (missed.length === 0) return [];
  const why = `it does not reject writes to ${missed.sort().join(', ')}: they carry no labels, so \`objects\` never selects them`;
  const suggestion = 'if the leader uses them, narrow this entry with `namespaces` instead of `objects`';
  return [{ kind: 'UnlabelledWrites', isFault: false, path: [...path, 'objects'], why, suggestion }];
}
