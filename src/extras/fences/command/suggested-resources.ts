/**
 * Suggests which resources a fence should cover, from the writes of the election's candidates in an audit log, and explains each choice.
 * Pure.
 */
import { joinWords } from '../../../text/print/words.ts';
import { kubectlResourceName, isFenceable } from '../resources.ts';
import { fenceForResources, isBuiltInApiGroup, type FenceProposal } from './suggested-entries.ts';

export interface CandidatePodWrite {
  readonly pod: string;
  /** The pod's role at the time of the write. A pod that has not yet tried to take the lock is a standby too. */
  readonly role: 'holder' | 'former holder' | 'standby';
  readonly apiGroup: string;
  readonly resource: string;
  readonly place: 'own namespace' | 'other namespace' | 'cluster';
  /** How the write ended. `conflict` includes AlreadyExists. `attempt` means a dry run, or any other error. */
  readonly outcome: 'stored' | 'conflict' | 'attempt';
}

/** How the candidates wrote one resource. */
interface Use {
  readonly name: string;
  readonly apiGroup: string;
  readonly resource: string;
  /** Where present and former holders wrote it. */
  readonly places: ReadonlySet<CandidatePodWrite['place']>;
  /** A write of it by a former holder, and one by a standby, if the log has any. */
  readonly late: CandidatePodWrite | undefined;
  readonly standby: CandidatePodWrite | undefined;
}

/** Matches the resources in which operators keep their webhook certificates. Standbys often renew those too, so fencing them is risky. */
const certificates =
  /^(secrets$|\w+webhookconfigurations\.admissionregistration\.|customresourcedefinitions\.apiextensions\.|apiservices\.apiregistration\.)/;

export const certificateWritesCaveat =
  'the standbys of some operators write them to renew certificates, so rarely that a trial misses it';

const standbyAdvice =
  'a fence for what standbys write would block the next rollout, if new pods need those writes. Add such a resource only if their writes are a mistake. If they write other objects than the leader does, add it with `objects` or `namespaces`';

/** Proposes a fence that covers what holders write, except what a standby has tried to write too. `namespace` is that of the lock. */
export function fenceForWrites(namespace: string, writes: readonly CandidatePodWrite[]): FenceProposal {
  const uses = usesOf(writes);
  const writtenByStandbys = uses.filter(({ standby }) => standby !== undefined);
  const fenced = uses.filter(({ standby, places }) => standby === undefined && places.size > 0);
  const failed = uses.filter(({ standby, places }) => standby === undefined && places.size === 0);
  const entries = fenceForResources(
    fenced.map((use) => ({ ...use, ...(isNarrow(use) && { onlyIn: namespace }) })),
    writtenByStandbys.map(({ apiGroup }) => apiGroup),
  );
  const notes = [
    ...writtenByStandbys.flatMap(standbyNote),
    ...(writtenByStandbys.length > 0 ? [standbyAdvice] : []),
    ...failed.map(({ name }) => `${name} is left out: the log has only failed writes or dry runs of it`),
    ...fenced.flatMap(lateNote),
    ...reachNotes(namespace, fenced),
    ...entries.notes,
  ];
  return { writes: entries.writes, notes };
}

function usesOf(writes: readonly CandidatePodWrite[]): readonly Use[] {
  const protectable = writes.filter(({ apiGroup, resource }) => isFenceable(apiGroup, resource));
  const byName = Map.groupBy(protectable, ({ apiGroup, resource }) =>
    kubectlResourceName(apiGroup, resource),
  );
  return [...byName].map(([name, each]) => {
    const { apiGroup = '', resource = '' } = each[0] ?? {};
    // An `attempt` does not show that the resource exists, and a fence that names an unknown resource is not `Ready`.
    const work = each.filter(({ role, outcome }) => role !== 'standby' && outcome !== 'attempt');
    const late = each.find(({ role }) => role === 'former holder');
    const standby = each.find(({ role }) => role === 'standby');
    return { name, apiGroup, resource, places: new Set(work.map(({ place }) => place)), late, standby };
  });
}

/**
 * Whether to cover the resource only in the lock's namespace. Many other clients write built-in resources, and a fence slows down every
 * write that it covers.
 */
function isNarrow({ apiGroup, places }: Use): boolean {
  return isBuiltInApiGroup(apiGroup) && places.size === 1 && places.has('own namespace');
}

const verbOf = ({ outcome }: CandidatePodWrite): string =>
  outcome === 'stored' ? 'wrote' : 'tried to write';

function standbyNote({ name, standby, late }: Use): readonly string[] {
  if (standby === undefined) return [];
  const price = late && `. So this fence does not stop the late writes of the former holder \`${late.pod}\``;
  return [
    `${name} is left out: \`${standby.pod}\` ${verbOf(standby)} it without holding the lock${price ?? ''}`,
  ];
}

function lateNote({ name, late }: Use): readonly string[] {
  if (late === undefined) return [];
  return [
    `${name} is in the fence: the former holder \`${late.pod}\` ${verbOf(late)} it after it had lost the lock. Remove it if pods need that write when they restart`,
  ];
}

/** Where the fence covers less or more than the user may expect. */
function reachNotes(namespace: string, fenced: readonly Use[]): readonly string[] {
  const note = (applies: (use: Use) => boolean, text: (names: string) => string): readonly string[] => {
    const names = fenced.filter(applies).map(({ name }) => name);
    return names.length === 0 ? [] : [text(joinWords(names.sort()))];
  };
  return [
    ...note(
      isNarrow,
      (names) =>
        `the fence covers ${names} only in the namespace \`${namespace}\`, because the log shows no such writes elsewhere. Remove \`namespaces\` if the leader may write them in other namespaces`,
    ),
    ...note(
      ({ apiGroup, places }) => isBuiltInApiGroup(apiGroup) && places.has('other namespace'),
      (names) =>
        `the fence covers ${names} in all namespaces, because the leader wrote them outside its own. That slows down everybody’s writes a little, so add \`namespaces\` if the leader keeps to a fixed list`,
    ),
    ...note(
      ({ name }) => certificates.test(name),
      (names) =>
        `remove ${names} from the fence, unless you know that only the leader writes them: ${certificateWritesCaveat}`,
    ),
  ];
}
