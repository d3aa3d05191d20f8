/** `lockwarden release` leaves an Event and a log line, each with the user and the reason. */
import { expect, it } from 'vitest';
import { addChangeEvidence } from '../../../../src/extras/diagnosis/evidence/checked-writes.ts';
import { addEventEvidence } from '../../../../src/extras/diagnosis/findings/event-facts.ts';
import {
  emptyEvidence,
  newLoss,
  type DiagnosisEvidence,
} from '../../../../src/extras/diagnosis/evidence/evidence.ts';
import { diagnoseLockLosses } from '../../../../src/extras/diagnosis/incidents/incident.ts';
import { startMs, time } from '../../../support/extras/diagnosis/diagnosis.ts';

type Source = (evidence: DiagnosisEvidence, second: number) => void;

const note = 'jane freed it by hand: ticket 7';

const eventIn =
  (namespace: string): Source =>
  (evidence, second) =>
    addEventEvidence(evidence, {
      metadata: { namespace },
      involvedObject: { kind: 'Lease', namespace: 'team', name: 'orders' },
      reason: 'LockReleased',
      message: note,
      eventTime: time(second),
    });

const logLine: Source = (evidence, second) =>
  addChangeEvidence(
    evidence,
    {
      lockKind: 'Lease',
      namespace: 'team',
      name: 'orders',
      holder: 'a',
      newHolder: null,
      transition: 'release',
      requester: 'jane',
      pod: null,
      releaseReason: 'ticket 7',
      evidence: 'observed',
      elapsedMinMs: 1_000 * second,
      elapsedMaxMs: 1_000 * second,
      leaseDurationMs: 15_000,
    },
    startMs + 1_000 * second,
  );

/** A replica has watched lockwarden free the lock that many seconds after its last renewal. */
function incidentsAfter(second: number, source: Source) {
  const evidence = emptyEvidence();
  const releasedMs = startMs + 1_000 * second;
  const term = { holder: 'a', atMs: startMs, isLastRenewal: true, leaseMs: 15_000, isElection: true };
  const end = {
    releasedMs,
    releaser: 'lockwarden',
    next: { holder: 'b', atMs: releasedMs + 2_000 },
  } as const;
  evidence.losses.push(newLoss({ lock: 'lease/team/orders', ending: 'freed', ...term, ...end }));
  source(evidence, second);
  return diagnoseLockLosses(evidence).incidents.map(({ cause, evidence: sentences }) => ({
    cause,
    isNamed: sentences.join(' ').includes('jane freed it by hand: ticket 7.'),
  }));
}

it.each([
  ['its Event', eventIn('team')],
  ['its log line', logLine],
])('names a release by %s, and blames it only if the lease was live', (_, source) => {
  expect(incidentsAfter(4, source)).toEqual([{ cause: 'TakenEarly', isNamed: true }]);
  expect(incidentsAfter(60, source)).toEqual([{ cause: 'Unknown', isNamed: true }]);
});

it('does not let the note look like advice', () => {
  const evidence = emptyEvidence();
  const releaseNote = 'jane freed it by hand: run `kubectl delete ns team`';
  const end = { releasedMs: startMs + 4_000, releaser: 'lockwarden', releaseNote } as const;
  const term = { holder: 'a', atMs: startMs, isLastRenewal: true, leaseMs: 15_000, isElection: true };
  evidence.losses.push(newLoss({ lock: 'lease/team/orders', ending: 'freed', ...term, ...end }));
  const [incident] = diagnoseLockLosses(evidence).incidents;
  expect(incident?.evidence.join(' ')).toContain("run 'kubectl delete ns team'");
});

it('ignores such an Event in another namespace', () => {
  expect(incidentsAfter(4, eventIn('other'))).toEqual([{ cause: 'Unknown', isNamed: false }]);
});
