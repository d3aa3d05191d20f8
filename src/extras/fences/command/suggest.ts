/** `lockwarden fence suggest`: prints a LockFence for a lock's holder, based on its writes in an audit log or on its permissions. */
import { auditFilterForUser } from '../../audit-logs/audit-filters.ts';
import { readAuditLogs, unusableLogError } from '../../audit-logs/audit-log.ts';
import { withKubeClient } from '../../../inspect/cluster/reading/connect.ts';
import { suggestFence, type AuditEventReader } from './suggestion.ts';
import { formatData } from '../../../text/print/data.ts';
import { printable } from '../../../text/print/text.ts';
import { locateLock, type LockArgumentOptions } from '../../../commands/cli/lock-name.ts';
import type { CommandIo } from '../../../commands/cli/io.ts';
import { describeDamagedEvents } from '../../audit-logs/input-caveats.ts';
import { auditSourceOf } from '../../audit-logs/command-source.ts';

interface FenceSuggestOptions extends LockArgumentOptions {
  /** A file, or `-` for standard input. */
  readonly auditLog?: string;
}

/**
 * Prints the suggested fence, and notes about it on standard error.
 *
 * @throws LockwardenError if no fence is possible for the lock
 */
export async function runFenceSuggestCommand(options: FenceSuggestOptions, io: CommandIo): Promise<number> {
  const { lock, config } = locateLock(options, 'lease/NAME, because only Leases can be fenced');
  const readEvents = options.auditLog === undefined ? null : readerOf(options.auditLog, io);
  return withKubeClient(config, async (client) => {
    const { fence, notes } = await suggestFence(client, config, lock, readEvents);
    for (const note of notes) io.stderr.write(`lockwarden: ${printable(note)}\n`);
    io.stdout.write(formatData(fence, 'yaml'));
    return 0;
  });
}

function readerOf(file: string, io: CommandIo): AuditEventReader {
  return async (user, onEvent) => {
    const counts = await readAuditLogs(auditSourceOf([file], io), auditFilterForUser(user), onEvent);
    if (counts.damaged.count > 0) throw unusableLogError([file], describeDamagedEvents(counts));
  };
}
