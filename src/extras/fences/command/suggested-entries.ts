/** Turns a list of resources into the `writes` list of a suggested fence, within the size limits of a LockFence. Pure. */
import { joinWords } from '../../../text/print/words.ts';
import { fenceItemsMax, type FenceEntry } from '../api.ts';
import { countFenceNames, fenceNamesMax } from '../limits.ts';

export interface FenceProposal {
  readonly writes: readonly FenceEntry[];
  /** Sentences for the user about what the fence narrows or omits, and why. */
  readonly notes: readonly string[];
}

interface ResourceToFence {
  readonly apiGroup: string;
  readonly resource: string;
  /** The only namespace to cover. */
  readonly onlyIn?: string;
}

/** Matches the API groups of Kubernetes itself. Other groups that end in `.k8s.io`, such as the Gateway API's, come from CRDs. */
const builtIn =
  /^([^.]*|(admissionregistration|apiextensions|apiregistration|authentication|(rbac\.)?authorization|certificates|coordination|discovery|events|\w+\.apiserver|networking|node|resource|scheduling|storage|storagemigration)\.k8s\.io)$/;

export const isBuiltInApiGroup = (apiGroup: string): boolean => builtIn.test(apiGroup);

/**
 * Proposes the entries for these resources. It names each resource if all fit, and otherwise covers custom API groups with `*`, except
 * those in `exactGroups`.
 */
export function fenceForResources(
  wanted: readonly ResourceToFence[],
  exactGroups: readonly string[] = [],
): FenceProposal {
  const exact = exactEntries(wanted);
  if (fits(exact)) return { writes: exact, notes: [] };
  const isExact = (apiGroup: string): boolean =>
    isBuiltInApiGroup(apiGroup) || exactGroups.includes(apiGroup);
  const whole = sorted(wanted.map(({ apiGroup }) => apiGroup).filter((each) => !isExact(each)));
  const all = [
    ...exactEntries(wanted.filter(({ apiGroup }) => isExact(apiGroup))),
    ...inParts(whole).map((apiGroups) => ({ apiGroups, resources: ['*'] })),
  ];
  const writes = all.filter((_, index) => fits(all.slice(0, index + 1)));
  const cut = sorted(all.slice(writes.length).flatMap(({ apiGroups = ['the core group'] }) => apiGroups));
  const notes = [
    `a fence cannot name all ${wanted.length} resources, so \`*\` covers whole API groups where possible`,
    ...(cut.length > 0
      ? [`resources of these API groups do not fit, and are left out: ${joinWords(cut)}`]
      : []),
  ];
  return { writes, notes };
}

function fits(writes: readonly FenceEntry[]): boolean {
  return writes.length <= fenceItemsMax && countFenceNames({ writes }) <= fenceNamesMax;
}

function exactEntries(wanted: readonly ResourceToFence[]): readonly FenceEntry[] {
  const groups = Map.groupBy(wanted, ({ apiGroup, onlyIn = '' }) => `${apiGroup} ${onlyIn}`);
  return sorted([...groups.keys()]).flatMap((key) => {
    const [apiGroup = '', onlyIn = ''] = key.split(' ');
    return inParts(sorted(groups.get(key)?.map(({ resource }) => resource) ?? [])).map((resources) => ({
      ...(apiGroup !== '' && { apiGroups: [apiGroup] }),
      resources,
      ...(onlyIn !== '' && { namespaces: [onlyIn] }),
    }));
  });
}

function inParts(names: readonly string[]): string[][] {
  return Array.from({ length: Math.ceil(names.length / fenceItemsMax) }, (_, part) =>
    names.slice(part * fenceItemsMax, (part + 1) * fenceItemsMax),
  );
}

function sorted(texts: readonly string[]): string[] {
  return [...new Set(texts)].sort();
}
