import { mergePeriods } from '../../../features/summary/coverage.ts';
import type { DiagnosisFactOfKind } from './evidence.ts';
import { TimeSortedList } from '../../../general/time-sorted-list.ts';
import type { DiagnosisFact } from '../../../symptoms/loss.ts';

/** Finds the facts of one kind, in the order of time: all of them, or those about one lock, pod or workload. */
export type FactIndex = <Kind extends DiagnosisFact['kind']>(
  kind: Kind,
  subject?: string,
) => TimeSortedList<DiagnosisFactOfKind<Kind>>;

/** Builds the index. It merges the periods in which the API server worked, and drops repeated reports of an outage. */
export function indexFacts(facts: readonly DiagnosisFact[]): FactIndex {
  const served = facts.filter((fact) => fact.kind === 'served');
  const mergeServed = ({ isAudited }: { readonly isAudited: boolean }) =>
    mergePeriods(served.filter((each) => each.isAudited === isAudited)).map((period): DiagnosisFact => ({
      kind: 'served',
      isAudited,
      ...period,
    }));
  // An outage is reported again with every lock that was lost in it.
  const outages = facts.filter((fact) => fact.kind === 'outage');
  const all = [
    ...facts.filter(({ kind }) => kind !== 'served' && kind !== 'outage'),
    ...mergeServed({ isAudited: false }),
    ...mergeServed({ isAudited: true }),
    ...new Map(outages.map((each) => [`${each.fromMs} ${each.toMs} ${each.isAudited}`, each])).values(),
  ];
  const groups = [
    ...Map.groupBy(all, ({ kind }) => kind),
    ...Map.groupBy(all, (fact) => `${fact.kind} ${subjectOf(fact)}`),
  ];
  const lists = new Map(groups.map(([key, group]) => [key, new TimeSortedList(group, timeOf)]));
  return (kind, subject) => (lists.get(subject === undefined ? kind : `${kind} ${subject}`) ?? none) as never;
}

const none = new TimeSortedList([], timeOf);

function timeOf(fact: DiagnosisFact): number {
  if ('atMs' in fact) return fact.atMs;
  return fact.kind === 'served' || fact.kind === 'outage' ? fact.fromMs : fact.toMs;
}

function subjectOf(fact: DiagnosisFact): string {
  if ('workload' in fact) return fact.workload;
  if ('lock' in fact) return fact.lock;
  return 'pod' in fact ? (fact.pod ?? '') : '';
}
