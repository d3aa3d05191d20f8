/** The quick ways to find and count the lines about an election agree with parsing them. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { emptyEvidence } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import {
  CandidateLogReader,
  electionLinesMax,
} from '../../../../../src/extras/diagnosis/logs/candidate-log.ts';
import {
  controlPlaneFaultIn,
  parseRemark,
  relevantLinePattern,
} from '../../../../../src/extras/diagnosis/logs/remarks.ts';
import { faultWordings, libraryWordings } from '../../../../../src/extras/diagnosis/logs/wordings.ts';
import { ownElectionLeaseName } from '../../../../../src/webhook/replica/names.ts';

const patterns = [
  ...libraryWordings.flatMap(({ says }) => Object.values(says)),
  ...faultWordings.map(([, pattern]) => pattern),
];

/** Texts that a pattern may match. fast-check cannot generate for boundaries and lookarounds, so they are left out. */
function textsOf({ source }: RegExp): fc.Arbitrary<string> {
  return fc.stringMatching(new RegExp(`^(?:${source.replaceAll(/\\b|\(\?<?![^)]*\)/g, '')})$`));
}

it.each(patterns)('a line with %s is relevant', (pattern) =>
  fc.assert(
    fc.property(textsOf(pattern), (text) => {
      fc.pre(pattern.test(text));
      expect(`[03:00:00] ${text}`.search(relevantLinePattern)).toBe('[03:00:00] '.length);
    }),
  ),
);

it('a reader that is full counts the lines that it would have kept', () => {
  const locks = fc.constantFrom(
    '',
    ' lock="team/orders"',
    ` lock="lockwarden-system/${ownElectionLeaseName}"`,
  );
  const errors = fc.constantFrom(
    '',
    ': context canceled',
    ': connection refused',
    ': the object has been modified',
  );
  const lines = fc
    .tuple(fc.oneof(...patterns.map(textsOf)), locks, errors)
    .map((parts) => `INFO ${parts.join('')}`);
  const full = emptyEvidence();
  full.facts.length = electionLinesMax;
  return fc.assert(
    fc.property(lines, (line) => {
      const log = new CandidateLogReader(full, { file: 'a.log', pod: null, nowMs: 0 });
      log.read(line);
      expect(log.end().dropped).toBe((parseRemark(line) ?? controlPlaneFaultIn(line)) === null ? 0 : 1);
    }),
    { numRuns: 1_000 },
  );
});
