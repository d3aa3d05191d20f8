/** Reads one log into evidence. It may be lockwarden's, a candidate's, or several mixed by `kubectl logs --prefix`. */
import { CandidateLog } from '../../diagnosis/candidate-log.ts';
import type { Evidence } from '../../diagnosis/evidence.ts';
import { addObserved } from '../../diagnosis/incident-record.ts';
import { addChange, addViolation } from '../../diagnosis/judged-writes.ts';
import { piecesByChunk } from '../../input/log-pieces.ts';
import { parseLine, type ParsedRecord } from '../review/entry.ts';

export interface LogCounts {
  /** Lines of lockwarden, and lines of a candidate about its election. */
  readonly own: number;
  readonly election: number;
  /** Lines about an election that have no time, and so cannot be used. */
  readonly undated: number;
}

/** LIMIT: more containers than one program has. */
const containersMax = 1_000;

/** `pod` is the pod that wrote the log, if that is known. */
export async function readLogInto(
  evidence: Evidence,
  chunks: AsyncIterable<Buffer>,
  { pod, nowMs }: { readonly pod: string | null; readonly nowMs: number },
): Promise<LogCounts> {
  const logs = new Map<string, CandidateLog>();
  let own = 0;
  for await (const pieces of piecesByChunk(chunks))
    for (const piece of pieces) {
      if ('tooLong' in piece) continue;
      const line = piece.bytes.toString('utf8');
      const records = own === 0 || line.includes('lock') ? parseLine(line) : [];
      const added = records.filter((record) => addOwnRecord(evidence, record)).length;
      own += added + Number(records.includes('other'));
      // A candidate's line may pass for one of lockwarden's other lines.
      if (added > 0) continue;
      const [prefix = '', name = null] = /^\[pod\/([^/\]]+)\/[^\]]+\]/.exec(line) ?? [];
      if (!logs.has(prefix) && logs.size < containersMax)
        logs.set(prefix, new CandidateLog(evidence, pod ?? name, nowMs));
      logs.get(prefix)?.read(line);
    }
  const counts = { own, election: 0, undated: 0 };
  for (const log of logs.values()) {
    log.end();
    counts.election += log.lines;
    counts.undated += log.undated;
  }
  return counts;
}

/** Returns whether the record is about a lock. */
export function addOwnRecord(evidence: Evidence, record: ParsedRecord): boolean {
  if (typeof record === 'string') return false;
  if (record.kind === 'incident') addObserved(evidence, record.observed);
  else if (record.kind === 'change') addChange(evidence, record.record, record.atMs);
  else addViolation(evidence, record.record);
  return true;
}
