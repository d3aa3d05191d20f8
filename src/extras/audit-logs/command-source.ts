/** Makes the source of audit logs for a command. */
import type { AuditLogSource } from './audit-log.ts';
import type { CommandIo } from '../../commands/cli/io.ts';
import { ProgressLine } from './progress.ts';

/** The audit logs to read, with a progress line on standard error. */
export function auditSourceOf(files: readonly string[], { stdin, stderr }: CommandIo): AuditLogSource {
  return { files, stdin, progress: new ProgressLine(stderr, 'looking at locks') };
}
