/** Prints progress and warnings to standard error while a command reads audit logs. */
import type { AuditLogSource } from '../../audit-logs/audit-log.ts';
import type { AuditLogCounts } from '../../audit-logs/audit-reader.ts';
import { auditLogCaveats, describeUncheckedWrites, managedClusterAdvice } from './caveats.ts';
import type { PastWriteChecker } from './past-write-checker.ts';
import { printable } from '../../../text/print/text.ts';
import type { CommandIo } from '../../../commands/cli/io.ts';
import { auditSourceOf } from '../../audit-logs/command-source.ts';

/**
 * Like `auditSourceOf`, but warns early if the log has Leases only at the level Metadata, which is too little to check their writes. It
 * does so only on a terminal, because the final report says the same.
 */
export function auditSourceWithWarning(files: readonly string[], io: CommandIo): AuditLogSource {
  const note = `so far, the log has Leases without their objects, which cannot be checked. ${managedClusterAdvice()}`;
  const onMetadataOnly = (): void => {
    if (io.stderr.isTTY === true) io.stderr.write(`\nlockwarden: ${note}\n`);
  };
  return { ...auditSourceOf(files, io), onMetadataOnly };
}

/**
 * Prints to standard error which writes could not be checked. The log's other caveats follow, unless the output is a table, which has them
 * already.
 */
export function printAuditCaveats(
  read: AuditLogCounts,
  history: PastWriteChecker,
  format: string,
  { stderr }: CommandIo,
): void {
  const isTable = format === 'table' || format === 'wide';
  for (const line of [
    describeUncheckedWrites(read, history),
    ...(isTable ? [] : auditLogCaveats(read, history)),
  ])
    if (line !== null) stderr.write(`lockwarden: ${printable(line)}\n`);
}
