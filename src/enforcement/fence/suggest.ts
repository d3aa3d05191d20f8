/** Suggests the entries of a fence from the observed writes of pods. Pure. */
import type { FenceEntry } from './api.ts';
import { describeResource, isProtectable } from './resources.ts';

/** A write by a pod of the candidates' ServiceAccount. */
export interface PodWrite {
  readonly pod: string;
  readonly apiGroup: string;
  readonly resource: string;
  /** Empty for cluster-scoped objects. */
  readonly namespace: string;
  /** The pod made it before it stood for election, as an init container does. */
  readonly isEarly?: boolean;
}

/** Requests that every candidate makes, and that store no object. */
const notStored = /^(authentication|authorization)\.k8s\.io\/|^\/serviceaccounts$/;

/** Groups of Kubernetes itself, whose objects many others write as well. */
const isBuiltIn = (apiGroup: string): boolean => !apiGroup.includes('.') || apiGroup.endsWith('.k8s.io');

/** LIMIT: as many as an entry may have. */
const namesMax = 32;

const keyOf = ({ apiGroup, resource }: PodWrite): string => describeResource(apiGroup, resource);

function canBeFenced({ apiGroup, resource }: PodWrite): boolean {
  return resource !== '' && isProtectable(apiGroup, resource) && !notStored.test(`${apiGroup}/${resource}`);
}

/** The resources that pods write while they do not lead, and why each must stay open. */
export function leftOpen(holder: string, writes: readonly PodWrite[]): ReadonlyMap<string, string> {
  const open = writes.filter(
    (write) => canBeFenced(write) && (write.pod !== holder || write.isEarly === true),
  );
  return new Map(
    open.map((write) => [
      keyOf(write),
      write.isEarly === true
        ? `\`${write.pod}\` wrote it before it stood for election, so a fence would block the next rollout`
        : `\`${write.pod}\` writes it without holding the lock`,
    ]),
  );
}

/** One entry per API group. Built-in resources are narrowed to the namespaces that were written, because a fence slows every write that it matches. */
export function suggestedEntries(holder: string, writes: readonly PodWrite[]): readonly FenceEntry[] {
  const open = leftOpen(holder, writes);
  const own = writes.filter((write) => canBeFenced(write) && !open.has(keyOf(write)));
  const groups = Map.groupBy(own, ({ apiGroup }) => apiGroup);
  return [...groups].sort().flatMap(([apiGroup, each]) => {
    const namespaces = sorted(each.map(({ namespace }) => namespace));
    const resources = sorted(each.map(({ resource }) => resource));
    const isNarrow = isBuiltIn(apiGroup) && !namespaces.includes('') && namespaces.length <= namesMax;
    return Array.from({ length: Math.ceil(resources.length / namesMax) }, (_, part) => ({
      ...(apiGroup !== '' && { apiGroups: [apiGroup] }),
      resources: resources.slice(part * namesMax, (part + 1) * namesMax),
      ...(isNarrow && { namespaces }),
    }));
  });
}

function sorted(texts: readonly string[]): string[] {
  return [...new Set(texts)].sort();
}
