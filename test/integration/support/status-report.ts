import { readStatus } from '../../../src/commands/status/read-status.ts';
import type { StatusReport } from '../../../src/commands/status/report.ts';

/** What `lockwarden status` reports. */
export async function readStatusReport(...given: Parameters<typeof readStatus>): Promise<StatusReport> {
  return (await readStatus(...given)).report;
}
