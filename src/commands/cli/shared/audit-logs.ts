/** The terminal's side of reading audit logs: progress, and notes on standard error. */
import type { AuditSource } from '../../history/audit-log.ts';
import type { ReadCounts } from '../../history/audit-reader.ts';
import { caveatsOfAuditLog, leftOut, managedAdvice } from '../../history/caveats.ts';
import type { History } from '../../history/history.ts';
import { printable } from '../../../text/print/text.ts';
import type { Io } from '../io.ts';
import { Progress } from '../progress.ts';

export function auditSource(files: readonly string[], { stdin, stderr }: Io): AuditSource {
  return { files, stdin, progress: new Progress(stderr, 'looking at locks') };
}

/** For commands that need the objects. The report says the same at the end, so the note is only for somebody who waits at a terminal. */
export function sourceToJudge(files: readonly string[], io: Io): AuditSource {
  const note = `so far, the log has Leases without their objects, which cannot be judged. ${managedAdvice}`;
  const onMetadataOnly = (): void => {
    if (io.stderr.isTTY === true) io.stderr.write(`\nlockwarden: ${note}\n`);
  };
  return { ...auditSource(files, io), onMetadataOnly };
}

/** Says on standard error which writes were left out. A table has the other caveats in it, so they are added for other formats. */
export function printLeftOut(read: ReadCounts, history: History, format: string, { stderr }: Io): void {
  const isTable = format === 'table' || format === 'wide';
  for (const line of [leftOut(read, history), ...(isTable ? [] : caveatsOfAuditLog(read, history))])
    if (line !== null) stderr.write(`lockwarden: ${printable(line)}\n`);
}
