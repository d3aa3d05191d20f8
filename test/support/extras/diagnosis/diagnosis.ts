/** Diagnoses logs that a test writes. Times are seconds after three o'clock. */
import { emptyEvidence } from '../../../../src/extras/diagnosis/evidence/evidence.ts';
import {
  diagnoseLockLosses,
  type LockLossDiagnosis,
} from '../../../../src/extras/diagnosis/incidents/incident.ts';
import { CandidateLogReader } from '../../../../src/extras/diagnosis/logs/candidate-log.ts';

export const startMs = Date.parse('2026-03-01T03:00:00Z');
export const time = (second: number): string => new Date(startMs + second * 1_000).toISOString();
export const klog = (second: number, text: string): string =>
  `E${time(second).slice(5, 10).replace('-', '')} ${time(second).slice(11, 23)}000       1 leaderelection.go:332] ${text}`;

/** Each file is a list of lines. `evidence` may have that of other sources. */
export function diagnosed(
  files: readonly (readonly string[])[],
  evidence = emptyEvidence(),
): LockLossDiagnosis {
  for (const [index, lines] of files.entries()) {
    const log = new CandidateLogReader(evidence, {
      file: `${index}.log`,
      pod: null,
      nowMs: startMs + 90 * 86_400_000,
    });
    for (const line of lines) log.read(line);
    log.end();
  }
  return diagnoseLockLosses(evidence);
}

export function causesIn(...files: readonly (readonly string[])[]): readonly string[] {
  return diagnosed(files).incidents.map(({ cause }) => cause);
}
