/**
 * Handles lock names that are known only in part, as a candidate's log may give them. Such a name has `?` for a missing kind, namespace or
 * name, until other evidence supplies it. Pure.
 */
import { isCandidateFact, type DiagnosisEvidence } from './evidence.ts';

export type PartialLockName = Readonly<Record<'kind' | 'namespace' | 'name', string>>;

const missing = '?';
export const unknownLockName: PartialLockName = { kind: missing, namespace: missing, name: missing };

export function formatPartialLockName({ kind, namespace, name }: PartialLockName): string {
  return `${kind}/${namespace}/${name}`;
}

export function isLockNameIncomplete(lock: string): boolean {
  return lock.includes(missing);
}

/** Compares two `KIND/NAMESPACE/NAME`, where `?` matches any part. */
export function mayBeSameLock(a: string, b: string): boolean {
  const others = b.split('/');
  return a.split('/').every((part, index) => {
    const other = others[index];
    return part === other || part === missing || other === missing;
  });
}

export function describePartlyNamedLock(lock: string): string {
  const name = lock.split('/')[2] ?? missing;
  if (name === missing) return 'a lock that the log does not name';
  return isLockNameIncomplete(lock) ? `the lock ${name}` : lock;
}

interface Mention {
  readonly lock: string;
  readonly pod: string | null;
}

/** Fills in the missing parts of each lock's name if exactly one fully named lock has the same name, or was used by the same pod. */
export function withLocksCompleted(evidence: DiagnosisEvidence): DiagnosisEvidence {
  const { losses, facts, acquisitions } = evidence;
  const mentions: readonly Mention[] = [...losses, ...acquisitions, ...facts.filter(isCandidateFact)];
  const fullyNamed = [
    ...new Map(
      mentions.filter(({ lock }) => !isLockNameIncomplete(lock)).map((each) => [keyOf(each), each]),
    ).values(),
  ];
  const byName = Map.groupBy(fullyNamed, ({ lock }) => nameOf(lock));
  const byPod = Map.groupBy(fullyNamed, ({ pod }) => nameOf(pod ?? ''));
  const completed = new Map<string, Mention>();
  const complete = ({ lock, pod }: Mention): Mention => {
    const name = nameOf(lock);
    const ofPod = pod === null || pod === '' ? [] : byPod.get(nameOf(pod));
    const known = (name === missing ? ofPod : byName.get(name)) ?? [];
    return completeMention({ lock, pod }, known);
  };
  const renamed = <Item extends Mention>(item: Item): Item => {
    if (!isLockNameIncomplete(item.lock)) return item;
    const mention = completed.getOrInsertComputed(keyOf(item), () => complete(item));
    return { ...item, ...mention };
  };
  return {
    ...evidence,
    losses: losses.map(renamed),
    facts: facts.map((fact) => (isCandidateFact(fact) ? renamed(fact) : fact)),
    acquisitions: acquisitions.map(renamed),
  };
}

/** Completes the lock's name from the fully named locks that may be meant, and adds the lock's namespace to a pod that lacks one. */
function completeMention({ lock, pod }: Mention, known: readonly Mention[]): Mention {
  const [only, another] = new Set(known.map((each) => each.lock).filter((each) => mayBeSameLock(each, lock)));
  const completed = only !== undefined && another === undefined ? only : withLeaseAssumed(lock);
  const [, namespace = missing] = completed.split('/');
  if (pod === null || pod.includes('/') || namespace === missing) return { lock: completed, pod };
  return { lock: completed, pod: `${namespace}/${pod}` };
}

/** Assumes a Lease if only the kind is missing. That is the default of every client that logs a namespace and a name. */
function withLeaseAssumed(lock: string): string {
  const [, ...namespaceAndName] = lock.split('/');
  return namespaceAndName.includes(missing) ? lock : lock.replace(missing, 'lease');
}

function keyOf({ lock, pod }: Mention): string {
  return `${lock} ${pod ?? ''}`;
}

/** The name in `KIND/NAMESPACE/NAME` or `NAMESPACE/NAME`. */
export function nameOf(name: string): string {
  return name.slice(name.lastIndexOf('/') + 1);
}
