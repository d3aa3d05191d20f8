/** Formats incidents, the occasions on which a leader lost its lock, as text. Those with a common cause share a paragraph. */
import { describeLeaderlessTime, type LockLossIncident } from '../../diagnosis/incidents/incident.ts';
import { describePartlyNamedLock } from '../../diagnosis/evidence/lock-names.ts';
import { slowFailoverWarning } from '../../diagnosis/remedies/durations.ts';
import { isUndated } from '../../diagnosis/evidence/timing.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { createTextStyler, type TextStyle } from '../../../text/print/terminal.ts';
import { printable } from '../../../text/print/text.ts';
import { countWithNoun, formatRfc3339Seconds } from '../../../text/print/words.ts';

/** LIMIT: this many incidents in a paragraph are enough to see a pattern. `-o json` has all. */
const linesMax = 8;
/** LIMIT: nobody reads more paragraphs than this. If there would be more, all incidents with one cause share one. */
const paragraphsMax = 25;

/**
 * Formats incidents as paragraphs: first the failures, by their latest occurrence, then the voluntary handovers. Those in `withSteps` get
 * step-by-step advice.
 */
export function formatIncidents(
  incidents: readonly LockLossIncident[],
  colour: boolean,
  withSteps: readonly LockLossIncident[] = [],
): readonly string[] {
  const grouped = (keyOf: (each: LockLossIncident) => string): LockLossIncident[][] => [
    ...Map.groupBy(incidents, (each) => `${each.cause} ${keyOf(each)}`).values(),
  ];
  const orderOf = (group: readonly LockLossIncident[]): string => {
    const { cause, time = '', ledAgain } = group.at(-1) ?? {};
    // Losses in the same second are ordered by when the lock had a leader again, because a thief may lose the stolen lock at once.
    return `${Number(cause === 'Released')} ${time.slice(0, 'YYYY-MM-DDThh:mm:ss'.length)} ${ledAgain ?? 'later'}`;
  };
  const all = grouped(({ group }) => group);
  const groups = all.length <= paragraphsMax ? all : grouped(() => '');
  return groups
    .sort((a, b) => (orderOf(a) < orderOf(b) ? -1 : 1))
    .map((group) => paragraphOf(group, colour, new Set(withSteps)));
}

/** Formats the time of a loss to the second. Null if it comes from a log without timestamps. */
export function formatLossTime(time: string): string | null {
  const ms = Date.parse(time);
  return isUndated(ms) ? null : formatRfc3339Seconds(ms);
}

function adviceLine({ cause, advice, remedy }: LockLossIncident): string {
  // `advice` ends with `remedy.summary`, which is printed on a line of its own.
  const ofCause = advice.slice(0, advice.length - (remedy?.summary?.length ?? 0)).trimEnd();
  return `${cause === 'Unknown' ? 'To find out' : 'To change'}: ${ofCause}`;
}

function summaryLines(remedy: LockLossIncident['remedy'], drawback = ''): readonly string[] {
  if (remedy?.summary == null) return [];
  return [
    remedy.durations === null ? `Remedy: ${remedy.summary}` : `To survive it: ${remedy.summary}${drawback}`,
  ];
}

/** The remedy of a group of incidents: step by step for those in `withSteps` or, if there are none, one line for the latest. */
function remedyLines(
  group: readonly LockLossIncident[],
  withSteps: ReadonlySet<LockLossIncident>,
): readonly string[] {
  const shown = group.filter((each) => withSteps.has(each));
  if (shown.length === 0) return summaryLines(group.at(-1)?.remedy ?? null, ` ${slowFailoverWarning()}`);
  const hasOneLock = group.every(({ lock }) => lock === group[0]?.lock);
  return shown.flatMap(({ lock, remedy }) => [
    ...(hasOneLock ? [] : [`For ${describePartlyNamedLock(lock)}:`]),
    ...summaryLines(remedy),
    // A command has lines of its own, so that users can copy it.
    ...(remedy?.steps ?? []).flatMap(({ text, command }, index) => [
      `${index + 1}. ${text}`,
      ...(command?.split('\n') ?? []).map((line) => `     ${line}`),
    ]),
  ]);
}

function paragraphOf(
  group: readonly LockLossIncident[],
  colour: boolean,
  withSteps: ReadonlySet<LockLossIncident>,
): string {
  const last = group.at(-1);
  if (last === undefined) return '';
  const { cause } = last;
  const faultStyle = group.some(({ ongoing }) => ongoing) ? 'red' : 'yellow';
  const style: TextStyle = cause === 'Released' ? 'green' : faultStyle;
  const count =
    group.length === 1 ? '' : ` (${group.length} ${cause === 'Released' ? 'handovers' : 'incidents'})`;
  const locks = new Set(group.map(({ lock }) => lock));
  const isOneGroup = group.every((each) => each.group === last.group);
  const namedLocks = locks.size === 1 ? last.lock : `${locks.size} locks`;
  const subject = isOneGroup ? last.group : namedLocks;
  const lineOf = (each: LockLossIncident): string => {
    const parts = [
      each.lock === subject ? null : describePartlyNamedLock(each.lock),
      describeLeaderlessTime(each),
    ];
    return `${formatLossTime(each.time) ?? ''}  ${parts.filter((part) => part !== null).join(': ')}`.trim();
  };
  const since = formatLossTime(group[0]?.time ?? last.time);
  const details =
    cause === 'Released'
      ? []
      : [
          ...(group.length === 1 ? [] : ['The last one:']),
          ...last.evidence.map((each) => `- ${each}`),
          adviceLine(last),
          ...remedyLines(group, withSteps),
        ];
  const leftOut = `${group.length - linesMax} earlier ones${since === null ? '' : ` since ${since}`} are left out: -o json`;
  const lines = [
    ...(group.length > linesMax ? [leftOut] : []),
    ...group
      .slice(-linesMax)
      .map(lineOf)
      .filter((line) => line !== ''),
    ...details,
  ];
  const title = `${createTextStyler(colour)(style, cause)}: ${printable(subject === last.lock ? describePartlyNamedLock(subject) : subject)}${count}`;
  return [title, ...lines.map((line) => `  ${printable(line)}`)].join('\n');
}

/** A summary of the lost leaders, and the last paragraphs about them. Empty if no leader was lost. */
export function lostLeadersSection(
  incidents: readonly LockLossIncident[] = [],
  colour = false,
): readonly string[] {
  if (incidents.length === 0) return [];
  const paragraphs = formatIncidents(incidents, colour);
  const more =
    paragraphs.length > linesMax
      ? ` The latest ${linesMax} causes follow; ${inlineStep`lockwarden diagnose`} shows all.`
      : '';
  return [`Leaders were lost: ${describeLossCounts(incidents)}.${more}`, ...paragraphs.slice(-linesMax)];
}

/** Counts the losses, as in "2 incidents on 1 lock, and 1 orderly handover". */
export function describeLossCounts(incidents: readonly LockLossIncident[]): string {
  const faults = incidents.filter(({ cause }) => cause !== 'Released');
  const handovers = incidents.length - faults.length;
  const locks = new Set(faults.map(({ lock }) => lock)).size;
  const found =
    faults.length === 0
      ? 'No incident'
      : `${countWithNoun(faults.length, 'incident')} on ${countWithNoun(locks, 'lock')}`;
  return handovers === 0 ? found : `${found}, and ${countWithNoun(handovers, 'orderly handover')}`;
}
