/** Prints incidents for people. Those with a common cause are shown together. Pure. */
import { leaderlessOf, type Incident } from '../../diagnosis/incident.ts';
import { painter, type Style } from '../../print/terminal.ts';
import { printable } from '../../print/text.ts';
import { counted, instant } from '../../print/words.ts';

/** LIMIT: a few lines show a pattern; `-o json` has all. */
const linesMax = 8;

/** A paragraph for each group: faults in the order of their latest incident, then the orderly handovers. */
export function incidentParagraphs(incidents: readonly Incident[], colour: boolean): readonly string[] {
  const groups = [...Map.groupBy(incidents, ({ cause, group }) => `${cause} ${group}`).values()];
  const orderOf = (group: readonly Incident[]): string =>
    `${Number(group[0]?.cause === 'Released')} ${group.at(-1)?.time ?? ''}`;
  return groups.sort((a, b) => (orderOf(a) < orderOf(b) ? -1 : 1)).map((group) => paragraphOf(group, colour));
}

function paragraphOf(group: readonly Incident[], colour: boolean): string {
  const last = group.at(-1);
  if (last === undefined) return '';
  const { cause } = last;
  const style: Style =
    cause === 'Released' ? 'green' : group.some(({ ongoing }) => ongoing) ? 'red' : 'yellow';
  const count = group.length === 1 ? '' : ` (${group.length} incidents)`;
  const lineOf = (each: Incident): string =>
    `${instant(Date.parse(each.time))}  ${each.lock === each.group ? '' : `${each.lock}: `}${leaderlessOf(each)}`;
  const details =
    cause === 'Released'
      ? []
      : [
          ...(group.length === 1 ? [] : ['The last one:']),
          ...last.evidence.map((each) => `- ${each}`),
          `${cause === 'Unknown' ? 'To find out' : 'To change'}: ${last.advice}`,
        ];
  const lines = [
    ...(group.length > linesMax ? [`${group.length - linesMax} earlier ones are left out: -o json`] : []),
    ...group.slice(-linesMax).map(lineOf),
    ...details,
  ];
  const title = `${painter(colour)(style, cause)}: ${printable(last.group)}${count}`;
  return [title, ...lines.map((line) => `  ${printable(line)}`)].join('\n');
}

/** The paragraphs for the report of another command; none if no leader was lost. */
export function lostLeaders(incidents: readonly Incident[] = [], colour = false): readonly string[] {
  if (incidents.length === 0) return [];
  const paragraphs = incidentParagraphs(incidents, colour);
  const more =
    paragraphs.length > linesMax
      ? ` The latest ${linesMax} causes follow; \`lockwarden diagnose\` shows all.`
      : '';
  return [`Leaders were lost: ${summaryOf(incidents)}.${more}`, ...paragraphs.slice(-linesMax)];
}

export function summaryOf(incidents: readonly Incident[]): string {
  const faults = incidents.filter(({ cause }) => cause !== 'Released');
  const handovers = incidents.length - faults.length;
  const locks = new Set(faults.map(({ lock }) => lock)).size;
  const found =
    faults.length === 0
      ? 'No incident'
      : `${counted(faults.length, 'incident')} on ${counted(locks, 'lock')}`;
  return handovers === 0 ? found : `${found}, and ${counted(handovers, 'orderly handover')}`;
}
