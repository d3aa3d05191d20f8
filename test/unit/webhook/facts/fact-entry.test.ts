import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { LockRef } from '../../../../src/core/lock.ts';
import {
  mergeSharedFacts,
  noSharedLockFacts,
  type HolderPodFact,
  type LockDeletionFact,
  type SharedLockFacts,
} from '../../../../src/core/memory/shared-facts.ts';
import {
  buildFactShard,
  factsInShard,
  mergeFactsIntoLines,
} from '../../../../src/webhook/facts/fact-shard.ts';
import { monotonicMs, serverMs } from '../../../../src/core/time/time.ts';
import {
  storedHolderPodsMax,
  storableFacts,
  encodeFactLine,
  parseFactLine,
} from '../../../../src/webhook/facts/fact-entry.ts';
import { lock, t0 } from '../../../support/locks.ts';

const uid = '705ab4f5-6393-11e8-b7cc-42010a800002';
const pod = { namespace: 'team', name: 'op-7d4b9', uid: '805ab4f5-6393-11e8-b7cc-42010a800002' };
/** A resource version as on GKE. */
const long = 1_760_000_000_000_000_000n;
const assertionOf = (more: Partial<HolderPodFact> = {}): HolderPodFact => ({
  uid,
  version: 5,
  holder: 'op-7d4b9_x',
  pod,
  acquireTime: '2026-03-01T12:00:00.123456Z',
  transitions: 3,
  ...more,
});
const deleted = (more: Partial<LockDeletionFact> = {}): LockDeletionFact => ({
  uid,
  version: 9,
  attribution: 'other',
  holderPod: pod,
  holder: 'op',
  leaseDurationMs: 15_000,
  renewTime: { raw: '2026-03-01T12:00:00.123456Z', at: serverMs(t0 + 123) },
  stampedAt: serverMs(t0),
  expiredBy: serverMs(t0 + 20_000),
  ...more,
});

describe('a line', () => {
  it('stores `suspected` as `unknown` with a mark, which means nothing beside another word', () => {
    const factsOf = (attribution: LockDeletionFact['attribution']) => ({
      holderPodFacts: [],
      deleted: deleted({ attribution }),
    });
    const line = encodeFactLine(lock, factsOf('suspected'))!;
    expect(line).toBe(encodeFactLine(lock, factsOf('unknown'))!.replace(',15000,', ',14999.5,'));
    expect(parseFactLine(line)).toEqual({ lock, facts: factsOf('suspected') });
    for (const word of ['system', 'other'] as const)
      expect(parseFactLine(line.replace('unknown', word))).toEqual({ lock, facts: factsOf(word) });
  });

  it('keeps any name of the user who ended the lease, in a key of the shard that decides nothing', () => {
    const facts = { holderPodFacts: [], deleted: deleted({ endedBy: 'a\tb\n"c" ' }) };
    const other = { ...lock, name: 'other' };
    const changes = [
      { lock: other, facts: { ...facts, deleted: deleted() } },
      { lock, facts },
    ];
    const shard = buildFactShard(
      'shard',
      'own',
      mergeFactsIntoLines(new Map(), changes, monotonicMs(0)).lines,
    );
    expect(factsInShard(shard, lock)).toEqual(facts);
    expect(factsInShard(shard, other)?.deleted).toEqual(deleted());
    expect(factsInShard({ data: { facts: shard.data!['facts']! } }, lock)?.deleted).toEqual(deleted());
    expect(shard.data!['facts']).not.toContain('\t');
  });

  it('has a compact, stable format', () => {
    const facts = {
      holderPodFacts: [assertionOf(), assertionOf({ version: 8, pod: { ...pod, namespace: 'x' } })],
      deleted: null,
    };
    expect(encodeFactLine(lock, facts)).toBe(
      `lease/team/election [1,[[5,"${uid}","op-7d4b9_x",["","op-7d4b9","${pod.uid}"],"2026-03-01T12:00:00.123456Z",3],` +
        `[8,"","op-7d4b9_x",["x","op-7d4b9","${pod.uid}"],"2026-03-01T12:00:00.123456Z",3]],null]`,
    );
  });

  it('has versions of 19 digits as text, in layout 2', () => {
    const facts = { holderPodFacts: [], deleted: deleted({ version: long + 1n }) };
    const line = encodeFactLine(lock, facts) ?? '';
    expect(line).toContain(' [2,[],["1760000000000000001",');
    expect(parseFactLine(line)).toEqual({ lock, facts });
  });

  const name = fc.stringMatching(/^[a-z][a-z0-9.-]{0,40}$/);
  const anyPod = fc.option(fc.record({ namespace: name, name, uid: name }));
  const assertion: fc.Arbitrary<HolderPodFact> = fc.record({
    uid: fc.constantFrom('u1', 'u2'),
    version: fc.oneof(fc.integer({ min: 1, max: 1_000_000 }), fc.bigInt(long, long + 1_000n)),
    holder: fc.string({ minLength: 1, maxLength: 256 }),
    pod: anyPod,
    acquireTime: fc.option(fc.string({ minLength: 1, maxLength: 64 })),
    transitions: fc.option(fc.integer()),
  });
  const kinds: readonly LockRef['kind'][] = ['Lease', 'ConfigMap', 'Endpoints'];

  it('survives a round trip with any names and holders', () =>
    fc.assert(
      fc.property(
        fc.record({ kind: fc.constantFrom(...kinds), namespace: name, name }),
        fc.array(assertion, { maxLength: 6 }),
        fc.option(
          fc.constantFrom(deleted(), deleted({ holderPod: null, stampedAt: null, attribution: 'holder' })),
        ),
        (ref, holderPodFacts, deletion) => {
          const facts = mergeSharedFacts(
            noSharedLockFacts,
            { holderPodFacts, deleted: deletion },
            storedHolderPodsMax,
          );
          const line = encodeFactLine(ref, facts);
          if (line === null) return;
          expect(line).not.toContain('\n');
          expect(parseFactLine(line)).toEqual({ lock: ref, facts });
        },
      ),
    ));

  it('keeps the text of a time without an offset', () => {
    const facts: SharedLockFacts = {
      holderPodFacts: [],
      deleted: deleted({ renewTime: { raw: '2026-03-01 12:00:00', at: null } }),
    };
    expect(parseFactLine(encodeFactLine(lock, facts)!)).toEqual({ lock, facts });
  });

  const good = '[5,"u","h",null,null,null]';
  it.each([
    ['', 'nothing'],
    ['lease/team/election', 'no value'],
    ['lease/team/election {}', 'no list'],
    ['lease/team/election [1,[],null', 'no JSON'],
    ['lease/team/election [0,[],null]', 'no layout'],
    ['lease/team/election [3,[],null]', 'an unknown layout'],
    ['lease/team/election ["1",[],null]', 'no number for a layout'],
    ['lease/team/election [1,{},null]', 'no assertions'],
    ['lease/team/election [1,[7],null]', 'no assertion'],
    ['lease/team/election [1,[[5,"","h",null,null,null]],null]', 'no uid'],
    ['lease/team/election [1,[[-5,"u","h",null,null,null]],null]', 'no version'],
    ['lease/team/election [1,[[5.5,"u","h",null,null,null]],null]', 'half a version'],
    ['lease/team/election [1,[[5,"u","",null,null,null]],null]', 'no holder'],
    ['lease/team/election [1,[[5,"u",7,null,null,null]],null]', 'a number for a holder'],
    ['lease/team/election [1,[[5,"u","h","p",null,null]],null]', 'no pod'],
    ['lease/team/election [1,[[5,"u","h",["",7,"u"],null,null]],null]', 'no name of a pod'],
    ['lease/team/election [1,[[5,"u","h",null,7,null]],null]', 'no time'],
    ['lease/team/election [1,[[5,"u","h",null,null,"7"]],null]', 'no count'],
    [`lease/team/election [1,[${[good, good, good, good, good].join(',')}],null]`, 'too many'],
    [`lease/team/election [1,[[5,"u","${'h'.repeat(257)}",null,null,null]],null]`, 'too long a holder'],
    [`lease/team/election [1,[],null,"${'x'.repeat(5000)}"]`, 'too long a line'],
    ['lease/team/election [1,[],7]', 'no deletion'],
    ['lease/team/election [1,[],[9,"u","nobody",null,"h",1,"t",null,1]]', 'nobody who deletes'],
    ['lease/team/election [1,[],[9,"u","other",7,"h",1,"t",null,1]]', 'no pod of a holder'],
    ['lease/team/election [1,[],[9,"u","other",null,"h",0,"t",null,1]]', 'no duration'],
    ['lease/team/election [1,[],[9,"u","other",null,"h",1,"",null,1]]', 'no renew time'],
    ['lease/team/election [1,[],[9,"u","other",null,"h",1,"t","x",1]]', 'no stamp'],
    ['lease/team/election [1,[],[9,"u","other",null,"h",1,"t",null,null]]', 'no end'],
    ['lease/team/election [1,[],[9,"u","other",null,"",1,"t",null,1]]', 'nobody who held'],
    ['secret/team/election [1,[],null]', 'no lock'],
    ['lease/team [1,[],null]', 'no name'],
    ['lease//election [1,[],null]', 'no namespace'],
    ['lease/team/election/x [1,[],null]', 'too much of a name'],
    [`lease/team/${'x'.repeat(254)} [1,[],null]`, 'too long a name'],
  ])('%j is invalid: %s', (line) => expect(parseFactLine(line)).toBe('broken'));
});

describe('the size limits', () => {
  it('drop and count facts with long values', () => {
    const long = 'x'.repeat(257);
    const holderPodFacts = [
      assertionOf(),
      assertionOf({ version: 6, holder: long }),
      assertionOf({ version: 7, acquireTime: 'x'.repeat(65) }),
      assertionOf({ version: 8, uid: 'x'.repeat(65) }),
      assertionOf({ version: 9, pod: { ...pod, name: 'x'.repeat(254) } }),
    ];
    expect(storableFacts({ holderPodFacts, deleted: deleted({ holder: long }) })).toEqual({
      facts: { holderPodFacts: [holderPodFacts[0]], deleted: null },
      dropped: 5,
    });
    const renewTime = { raw: 'x'.repeat(65), at: null };
    expect(storableFacts({ holderPodFacts: [], deleted: deleted({ renewTime }) }).dropped).toBe(1);
    expect(storableFacts({ holderPodFacts: [], deleted: deleted() })).toEqual({
      facts: { holderPodFacts: [], deleted: deleted() },
      dropped: 0,
    });
  });

  it('keep the latest four assertions', () => {
    const holderPodFacts = [1, 2, 3, 4, 5].map((version) => assertionOf({ version }));
    expect(storableFacts({ holderPodFacts, deleted: null })).toEqual({
      facts: { holderPodFacts: holderPodFacts.slice(1), deleted: null },
      dropped: 0,
    });
  });

  it('reject a line that is too long to be read', () => {
    const wide = { namespace: 'x'.repeat(253), name: 'x'.repeat(253), uid: 'x'.repeat(64) };
    const holderPodFacts = [1, 2, 3, 4].map((version) =>
      assertionOf({ version, holder: '"'.repeat(256), pod: wide, uid: String(version).repeat(64) }),
    );
    expect(encodeFactLine(lock, { holderPodFacts, deleted: null })).toBeNull();
  });
});
