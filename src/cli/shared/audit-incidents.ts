/** The incidents in the audit logs that `replay` and `preflight` judge. */
import { namespaceOfLock } from '../../diagnosis/evidence.ts';
import { incidentsIn, type Incident } from '../../diagnosis/incident.ts';
import type { ReadCounts } from '../../history/audit-reader.ts';
import { whyUnusable } from '../../history/caveats.ts';
import type { History } from '../../history/history.ts';
import { IncidentAudit } from '../../history/incident-audit.ts';
import type { Io } from '../io.ts';
import { judgeAuditLogs, unusable } from './audit-logs.ts';

/** Reads the logs once for both. Orderly handovers are left out. @throws LockwardenError as `judgeAuditLogs` does */
export async function judgeAndDiagnose(
  files: readonly string[],
  history: History,
  io: Io,
): Promise<{ readonly read: ReadCounts; readonly incidents: readonly Incident[] }> {
  const { namespace, ownNamespace } = history.options;
  const audit = new IncidentAudit(ownNamespace);
  const read = await judgeAuditLogs(files, history, io, (event) => audit.read(event));
  const why = whyUnusable(read, history);
  if (why !== null) throw unusable(files, why);
  const isShown = ({ lock, cause }: Incident): boolean =>
    cause !== 'Released' && (namespace === null || namespaceOfLock(lock) === namespace);
  return { read, incidents: incidentsIn(audit.evidence()).filter(isShown) };
}
