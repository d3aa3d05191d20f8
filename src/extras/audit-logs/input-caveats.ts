/** Says what is wrong with an audit log as a file. */
import { countWithNoun } from '../../text/print/words.ts';
import { printable } from '../../text/print/text.ts';
import type { AuditLogCounts } from './audit-reader.ts';

/** The caveats about files and lines that could not be read as audit events. */
export function inputCaveats(read: AuditLogCounts): readonly string[] {
  const { tooLong, cut } = read.skipped;
  const notEvents = read.skipped.notEvents - read.damaged.count;
  return [
    ...read.wrongFiles,
    notEvents > 0 && `${countWithNoun(notEvents, 'line is', 'lines are')} no audit events, and left out`,
    read.damaged.count > 0 && describeDamagedEvents(read),
    tooLong > 0 && `${countWithNoun(tooLong, 'line is', 'lines are')} too long, and left out`,
    cut > 0 && 'the last line of a file is cut, and left out',
  ].filter((caveat) => caveat !== false);
}

export function describeDamagedEvents({ damaged }: AuditLogCounts): string {
  return `${countWithNoun(damaged.count, 'event')} could not be read; in the first, ${printable(damaged.why)}`;
}
