/** Shows progress and notes on standard error while audit logs are read. */
import type { AuditLogSource } from '../../history/audit-log.ts';
import type { AuditLogReadStatistics } from '../../history/audit-reader.ts';
import {
  caveatsOfAuditLog,
  describeUncheckedWrites,
  managedClusterAuditLogAdvice,
} from '../../history/caveats.ts';
import type { PastWriteChecker } from '../../history/history.ts';
import { printable } from '../../../text/print/text.ts';
import type { CommandIo } from '../io.ts';
import { ProgressLine } from '../progress.ts';

export function auditLogSourceWithProgress(
  files: readonly string[],
  { stdin, stderr }: CommandIo,
): AuditLogSource {
  return { files, stdin, progress: new ProgressLine(stderr, 'looking at locks') };
}

/**
 * An audit source that warns early if the log lacks the written objects, for commands that need them.
 * The report says the same at the end, so only a user who waits at a terminal gets the warning.
 */
export function auditLogSourceWithLevelWarning(files: readonly string[], io: CommandIo): AuditLogSource {
  const note = `so far, the log has Leases without their objects, which cannot be checked. ${managedClusterAuditLogAdvice}`;
  const onMetadataOnly = (): void => {
    if (io.stderr.isTTY === true) io.stderr.write(`\nlockwarden: ${note}\n`);
  };
  return { ...auditLogSourceWithProgress(files, io), onMetadataOnly };
}

/**
 * Says on standard error which writes of the log were skipped.
 * It adds the other caveats unless the output is a table, which contains them.
 */
export function printSkippedWrites(
  read: AuditLogReadStatistics,
  history: PastWriteChecker,
  format: string,
  { stderr }: CommandIo,
): void {
  const isTable = format === 'table' || format === 'wide';
  for (const line of [
    describeUncheckedWrites(read, history),
    ...(isTable ? [] : caveatsOfAuditLog(read, history)),
  ])
    if (line !== null) stderr.write(`lockwarden: ${printable(line)}\n`);
}
