/** Shows progress and notes on standard error while audit logs are read. */
import type { AuditSource } from '../../history/audit-log.ts';
import type { ReadCounts } from '../../history/audit-reader.ts';
import { caveatsOfAuditLog, describeUncheckedWrites, managedClusterAdvice } from '../../history/caveats.ts';
import type { History } from '../../history/history.ts';
import { printable } from '../../../text/print/text.ts';
import type { Io } from '../io.ts';
import { ProgressLine } from '../progress.ts';

export function auditSource(files: readonly string[], { stdin, stderr }: Io): AuditSource {
  return { files, stdin, progress: new ProgressLine(stderr, 'looking at locks') };
}

/**
 * An audit source that warns early if the log lacks the written objects, for commands that need them.
 * The report says the same at the end, so only a user who waits at a terminal gets the warning.
 */
export function auditSourceWithWarning(files: readonly string[], io: Io): AuditSource {
  const note = `so far, the log has Leases without their objects, which cannot be checked. ${managedClusterAdvice}`;
  const onMetadataOnly = (): void => {
    if (io.stderr.isTTY === true) io.stderr.write(`\nlockwarden: ${note}\n`);
  };
  return { ...auditSource(files, io), onMetadataOnly };
}

/**
 * Says on standard error which writes of the log were skipped.
 * It adds the other caveats unless the output is a table, which contains them.
 */
export function printSkippedWrites(read: ReadCounts, history: History, format: string, { stderr }: Io): void {
  const isTable = format === 'table' || format === 'wide';
  for (const line of [
    describeUncheckedWrites(read, history),
    ...(isTable ? [] : caveatsOfAuditLog(read, history)),
  ])
    if (line !== null) stderr.write(`lockwarden: ${printable(line)}\n`);
}
