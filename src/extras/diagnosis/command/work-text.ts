/** Formats the part of `lockwarden diagnose` that says whether two pods led at once. */
import type { OverlapReport } from './concurrent-work.ts';
import type { WorkReport } from './work.ts';
import { createTextStyler } from '../../../text/print/terminal.ts';
import { printable } from '../../../text/print/text.ts';
import { countWithNoun, formatRfc3339Seconds, joinWords } from '../../../text/print/words.ts';

/** LIMIT: this many cases of pods that worked at once are enough to see a pattern. `-o json` has all. */
const paragraphsMax = 10;
/** LIMIT: this many resource types are enough to see a pattern. */
const resourcesMax = 5;

/** The report's first line, which counts the cases of pods that worked at once. Empty if there are none. */
export function workHeadline(cases: readonly OverlapReport[], scope: string): string {
  const certain = cases.filter(({ isTwoLeaders }) => isTwoLeaders).length;
  const fenced = cases.filter(({ isFenced }) => isFenced).length;
  const others = cases.length - certain - fenced;
  if (fenced > 0 && fenced === cases.length)
    return `A fence rejected the late changes of ${countWithNoun(fenced, 'former leader')}${scope}.`;
  const parts = [
    certain > 0 && `${countWithNoun(certain, 'case')} of two leaders`,
    fenced > 0 && `${countWithNoun(fenced, 'case')} that a fence stopped`,
    others > 0 && `${countWithNoun(others, 'case')} that may be on purpose`,
  ].filter((each) => each !== false);
  return cases.length === 0 ? '' : `Two pods worked at once${scope}: ${joinWords(parts)}.`;
}

/** Formats each case as a paragraph, certain split brains first. Without any case, says which writes were compared. */
export function workParagraphs(work: WorkReport | null, colour: boolean): readonly string[] {
  if (work === null || work.writes === 0) return [];
  const { concurrent, writes, resources } = work;
  const more = resources.length - resourcesMax;
  const named = joinWords([...resources.slice(0, resourcesMax), ...(more > 0 ? [`${more} more`] : [])]);
  if (concurrent.length === 0)
    return [
      `No pods were seen to write in turn, or after losing a lock. Compared: ${countWithNoun(writes, 'write')} to ${printable(named)}. An audit log shows no work outside the Kubernetes API.`,
    ];
  const shown = concurrent.toSorted((a, b) => Number(b.isTwoLeaders) - Number(a.isTwoLeaders));
  const left = shown.length - paragraphsMax;
  return [
    ...shown.slice(0, paragraphsMax).map((each) => paragraphOf(each, colour)),
    left > 0 ? `${countWithNoun(left, 'more case is', 'more cases are')} left out: -o json` : '',
  ];
}

function paragraphOf(work: OverlapReport, colour: boolean): string {
  const { cause, isTwoLeaders, isFenced, user, locks, first, last, evidence, advice } = work;
  const period = [...new Set([first, last].map((time) => formatRfc3339Seconds(Date.parse(time))))].join(
    ' to ',
  );
  const lines = [
    `${period}  ${isTwoLeaders ? 'two led at once' : isFenced ? 'the fence held' : 'this may be on purpose'}`,
    ...evidence.map((each) => `- ${each}`),
    `${cause === 'Unknown' ? 'To find out' : 'To change'}: ${advice}`,
  ];
  const title = `${createTextStyler(colour)(isTwoLeaders ? 'red' : 'yellow', cause)}: ${printable(joinWords(locks) || user)}`;
  return [title, ...lines.map((line) => `  ${printable(line)}`)].join('\n');
}
