import { describe, expect, it } from 'vitest';
import { addChangeEvidence } from '../../../../src/extras/diagnosis/evidence/checked-writes.ts';
import { emptyEvidence } from '../../../../src/extras/diagnosis/evidence/evidence.ts';
import { mergeLosses } from '../../../../src/extras/diagnosis/evidence/merge.ts';
import { startMs } from '../../../support/extras/diagnosis/diagnosis.ts';

const lock = 'lease/team/orders';
const logged = {
  lockKind: 'Lease',
  namespace: 'team',
  name: 'orders',
  requester: 'orders',
  pod: null,
  releaseReason: null,
  evidence: 'observed',
  elapsedMinMs: null,
  elapsedMaxMs: null,
  leaseDurationMs: 15_000,
};

type Write = readonly [afterMs: number, transition: string, identity: string];

/** `winner` is the holder that an Event names at the start. */
function lossesAfter(writes: readonly Write[], winner: string | null): readonly unknown[] {
  const evidence = emptyEvidence();
  for (const [afterMs, transition, identity] of writes) {
    const [holder, newHolder] = transition === 'release' ? [identity, null] : [null, identity];
    addChangeEvidence(evidence, { ...logged, transition, holder, newHolder }, startMs + afterMs);
  }
  if (winner !== null)
    evidence.acquisitions.push({
      lock,
      atMs: startMs,
      holder: winner,
      pod: null,
      isElection: true,
      isLogged: false,
    });
  return mergeLosses(evidence).map(({ holder, ending, next }) => [holder, ending, next?.holder]);
}

describe.each(['create-held', 'acquire'])('two allowed writes of the kind %s', (kind) => {
  const race: readonly Write[] = [
    [10, kind, 'a'],
    [30, kind, 'b'],
  ];

  it.each(['a', 'b', null])('end no term if they raced, and the known winner is %s', (winner) =>
    expect(lossesAfter(race, winner)).toEqual([]),
  );

  it('end no term if only the loser’s write is in the log', () =>
    expect(lossesAfter(race.slice(1), 'a')).toEqual([]));

  it('have the winner follow the holder that released the lock', () =>
    expect(lossesAfter([[-1_500, 'release', 'old'], ...race], 'b')).toEqual([['old', 'released', 'b']]));

  it('are two terms if the lock was released in between', () =>
    expect(
      lossesAfter(
        [
          [10, kind, 'a'],
          [1_500, 'release', 'a'],
          [1_800, kind, 'b'],
        ],
        'a',
      ),
    ).toEqual([['a', 'released', 'b']]));

  it('are two terms if they are seconds apart', () =>
    expect(
      lossesAfter(
        [
          [10, kind, 'a'],
          [5_000, kind, 'b'],
        ],
        'a',
      ),
    ).toEqual([['a', 'replaced', 'b']]));
});
