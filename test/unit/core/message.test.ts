import { describe, expect, it } from 'vitest';
import { decide } from '../../../src/core/decide.ts';
import type { DecisionFacts } from '../../../src/core/facts.ts';
import { withReleasersGroup } from '../../../src/core/holder/identity.ts';
import { emptyLockRecord, type LockState, type LockWrite } from '../../../src/core/lock.ts';
import { quoteUntrustedText, secondsLeftIn } from '../../../src/core/message.ts';
import { builtInDefaults } from '../../../src/core/settings.ts';
import {
  create,
  facts,
  heldByA,
  holderPod,
  lock,
  observedFor,
  record,
  stored,
  t0,
  tombstone,
  untracked,
  update,
  user,
} from '../../support/locks.ts';

const takenAfter = (ms: number) =>
  update(heldByA, stored(record({ holder: 'b', renewed: t0 + ms, transitions: 1 }), t0 + ms, 'b', heldByA));
const messageOf = (write: LockWrite, known: DecisionFacts) =>
  decide(write, known, builtInDefaults).violations[0]?.message ?? '';

describe('the message of a violation', () => {
  // No other test depends on these words, except snapshots.
  it('says what is known about the lease, as precisely as it is known', () => {
    const unstamped = update(
      untracked,
      stored(record({ holder: 'b', renewed: t0 + 3000, transitions: 1 }), t0 + 3000, null),
    );
    const free = {
      ...stored(record({ holder: null, renewed: null }), t0 + 2000, 'operator'),
      uid: 'made anew',
    };
    const acquired = stored(
      record({ holder: 'b', renewed: t0 + 3000, transitions: 1 }),
      t0 + 3000,
      'b',
      free,
    );
    const atLeast = (min: number) =>
      facts({ observation: { ageMs: { min, max: Infinity }, stampedAt: null } });
    const early = 'lease/team/election: another identity takes the lock too early; held by `a`; last renewed';
    const deleted =
      'lease/team/election: it was deleted while held; last held by `a`; last renewed 3 s ago (as lockwarden observed); expires in at most 12 s; ' +
      'waiting is right';
    expect({
      observed: messageOf(takenAfter(3000), facts({ observation: observedFor(3240) })),
      stamped: messageOf(takenAfter(3000), facts()),
      exempt: messageOf({ ...takenAfter(3000), requester: user('system:apiserver') }, facts()),
      recorded: messageOf(unstamped, facts()),
      unbounded: messageOf(unstamped, atLeast(2500)),
      forgotten: messageOf(
        { ...unstamped, after: stored(record({ holder: 'b' }), t0, null) },
        atLeast(273_600_000),
      ),
      created: messageOf(create(stored(record({ holder: 'b' }), t0 + 3000, 'b')), facts({ tombstone })),
      acquired: messageOf(update(free, acquired), facts({ tombstone })),
    }).toEqual({
      observed: `${early} 3.2 s ago (as lockwarden observed); expires in at most 12 s; [lockwarden U15 PrematureTakeover, built-in defaults]`,
      stamped: `${early} 2 s to 4 s ago (by the API server's stamp); expires in at most 13 s; [lockwarden U15 PrematureTakeover, built-in defaults]`,
      exempt: `${early} 2 s to 4 s ago (by the API server's stamp); expires in at most 13 s; [lockwarden U14 PrematureTakeover, built-in defaults]`,
      recorded: expect.stringContaining("(by the holder's own record only)") as string,
      unbounded: expect.stringContaining('last renewed at least 2.5 s ago') as string,
      forgotten: expect.stringContaining('last renewed at least 3d 4h ago') as string,
      created: `${deleted}; [lockwarden C3 PrematureRecreation, built-in defaults]`,
      acquired: `${deleted}; [lockwarden U3 PrematureRecreation, built-in defaults]`,
    });
  });

  it('gives the time to wait only if it is certain, rounded up to seconds', () => {
    const secondsLeft = (write: LockWrite, known: DecisionFacts) => secondsLeftIn(messageOf(write, known));
    expect(secondsLeft(takenAfter(3000), facts({ observation: observedFor(3000) }))).toBe(12);
    const doubtful = facts({ observation: { ageMs: { min: 0, max: 60_000 }, stampedAt: null } });
    const before = { ...heldByA, stamps: { entries: [], count: 0 } };
    expect(secondsLeft(update(before, takenAfter(3000).after ?? before), doubtful)).toBeNull();
    const short = stored(record({ holder: 'a', durationS: 2 }), t0, null);
    const taken = stored(record({ holder: 'b', renewed: t0 + 900, transitions: 1 }), t0 + 900, null);
    expect(secondsLeft(update(short, taken), facts({ observation: observedFor(990) }))).toBe(2);
  });

  it('omits the lease if the record has no timing', () => {
    const untimed = stored(record({ holder: 'a', durationS: null }), t0, 'a');
    const taken = stored(
      record({ holder: 'b', renewed: t0 + 1000, transitions: 1 }),
      t0 + 1000,
      'b',
      untimed,
    );
    expect(messageOf(update(untimed, taken), facts())).toBe(
      'lease/team/election: the record has no duration or no renew time, so there is no promise to protect ' +
        '(its holder promised no time); [lockwarden U12 UntimedRecord, built-in defaults]',
    );
  });

  it('is truncated to 1024 characters, and keeps its ending', () => {
    const long = {
      ...takenAfter(3000),
      lock: { kind: 'Lease', namespace: 'n'.repeat(2000), name: 'x' },
    } as const;
    const message = messageOf(long, facts({ observation: observedFor(3000) }));
    expect(message).toHaveLength(1024);
    expect(message.endsWith('nnn...; [lockwarden U15 PrematureTakeover, built-in defaults]')).toBe(true);
  });

  it('names the next step to a person who tries to free it, and not to a thief', () => {
    const command = 'kubectl delete pod';
    const after = (durationS: number) => {
      const before = stored(record({ holder: 'a', durationS }), t0, 'a');
      const taken = record({ holder: 'b', durationS, renewed: t0 + 1000, transitions: 1 });
      const write = update(before, stored(taken, t0 + 1000, 'b', before));
      return messageOf(write, facts({ observation: observedFor(1000) }));
    };
    expect(after(600)).not.toContain('lockwarden release');
    const freed = stored(record({ holder: null }), t0 + 1000, 'jane', heldByA);
    const known = facts({
      observation: observedFor(1000),
      holderPods: { holderPod, holderProcess: 'running' },
    });
    expect(messageOf(update(heldByA, freed, user()), known)).toContain(
      '; for a new leader: kubectl delete pod a -n team; [',
    );
    expect(messageOf(update(heldByA, freed), known)).not.toContain(command);
    const byCommand = { ...update(heldByA, freed, user()), releaseReason: 'it hangs' };
    const byReleaser = withReleasersGroup(update(heldByA, freed, user()));
    for (const write of [byCommand, byReleaser]) {
      expect(messageOf(write, known)).toContain('[lockwarden U11 ForeignRelease');
      expect(messageOf(write, known)).not.toContain(command);
    }
  });

  it('tells whoever replaces a live lock by an empty manifest to apply it, however long the names are', () => {
    const known = facts({
      observation: observedFor(1000),
      holderPods: { holderPod, holderProcess: 'running' },
    });
    const replacedBy = (reading: LockState['reading']) =>
      messageOf(
        { ...update(heldByA, { ...heldByA, reading }, user()), lock: { ...lock, name: 'x'.repeat(200) } },
        known,
      );
    const advice = 'if a manifest empties this live lock, apply it instead';
    expect(replacedBy({ kind: 'record', record: emptyLockRecord })).toContain(advice);
    expect(replacedBy({ kind: 'none' })).toContain(advice);
    expect(replacedBy({ kind: 'unreadable', why: 'it is not JSON' })).not.toContain(advice);
    expect(replacedBy({ kind: 'record', record: record({ holder: null }) })).not.toContain(advice);
  });

  it.each([
    ['kubectl-patch', 'for a new leader'],
    ['kubectl-edit', 'for a new leader'],
    ['kubectl-replace', 'a manifest'],
    ['helm', 'a manifest'],
  ])('points %s, which empties a first holder’s lock, to %s', (manager, advice) => {
    const known = facts({
      observation: observedFor(1000),
      holderPods: { holderPod, holderProcess: 'running' },
    });
    const emptied = stored({ ...emptyLockRecord, transitions: 0 }, t0 + 1000, manager, heldByA);
    expect(messageOf({ ...update(heldByA, emptied, user()), manager }, known)).toContain(advice);
  });

  it.each([
    ['operator-7d4b9c8f6d-x2b4k', 'db-0', 'db-1', true],
    ['db-1', 'db-0', 'db-1', false],
    ['db-2', 'db-0', 'db-1', false],
    ['agent-x2b4k', 'node-1', 'node-2', false],
  ])('to %s, which replaces %s by %s, names the exemption: %s', (name, holder, next, isNamed) => {
    const before = stored(record({ holder }), t0, 'a');
    const write = update(
      before,
      stored(record({ holder: next, renewed: t0 + 1000, transitions: 1 }), t0 + 1000, 'b', before),
    );
    const requester = { ...write.requester, pod: { name, uid: 'u', node: 'node-2' } };
    const message = messageOf({ ...write, requester }, facts({ observation: observedFor(1000) }));
    expect([message.includes('exempt'), secondsLeftIn(message)]).toEqual([isNamed, 14]);
  });

  it('leaves advice out if there is no room for it', () => {
    const before = stored(record({ holder: 'a', durationS: 600 }), t0, 'a');
    const taken = record({ holder: 'b', durationS: 600, renewed: t0 + 1000, transitions: 1 });
    const write = update(before, stored(taken, t0 + 1000, 'b', before));
    const named = { ...write, lock: { ...lock, name: 'x'.repeat(500) } };
    const message = messageOf(named, facts({ observation: observedFor(1000) }));
    expect(message).not.toContain('lockwarden release');
    expect(message.endsWith('[lockwarden U15 PrematureTakeover, built-in defaults]')).toBe(true);
  });

  it('names the bound that a candidate breaks, and does not advise to suspend the cluster for it', () => {
    const settings = { ...builtInDefaults, leaseDurationMs: { min: 20_000, max: null } };
    const { violations } = decide(create(stored(record({ holder: 'b' }), t0, 'b')), facts(), settings);
    expect(violations[0]?.message).toContain('(15 s is less than 20 s); [lockwarden P1');
  });
});

describe.each([
  ['shop', 'orders', 'orders-0'],
  ['shop', 'orders', 'orders-7d4b9c6f5d-x2b4k'],
  ['my-operator-system', 'a1b2c3d4.example.com', 'my-operator-controller-manager-7d4b9c6f5d-x2b4k'],
  ['opentelemetry-operator-system', '9f7554c3.opentelemetry.io', `${'long-'.repeat(9)}7d4b9c6f5d-x2b4k`],
])('a rejection of lease/%s/%s, held by the pod %s', (namespace, name, podName) => {
  const holder = `${podName}_0d9a1c1e-7f5a-4a51-9d0e-2f3a4b5c6d7e`;
  const held = stored(record({ holder, durationS: 137 }), t0, 'a');
  const known = facts({
    observation: observedFor(1000),
    holderPods: { holderPod, holderProcess: 'running' },
  });
  const named = (write: LockWrite) => ({ ...write, lock: { ...lock, namespace, name } });
  const nameEnd = podName.slice(-5);

  it.each([
    ['a takeover', { holder: 'b', transitions: 1 }, 'U15 PrematureTakeover'],
    ['a release', { holder: null }, 'U11 ForeignRelease'],
    ['a shorter lease', { holder, durationS: 1 }, 'U6 ForeignRelease'],
    ['a lease without a duration', { holder, durationS: null }, 'U7 StrippedTiming'],
  ])('is short for a candidate, and names the lock, the holder and the rule: %s', (_, next, rule) => {
    const after = stored(record({ ...next, renewed: t0 + 1000 }), t0 + 1000, 'b', held);
    const message = messageOf(named(update(held, after)), known);
    expect(message.length).toBeLessThanOrEqual(240);
    expect(message.startsWith(`lease/${namespace}/${name}: `)).toBe(true);
    expect(message).toMatch(new RegExp(`\`${podName.slice(0, 3)}[^\`]*${nameEnd}`));
    expect(message.endsWith(`; [lockwarden ${rule}, built-in defaults]`)).toBe(true);
  });

  it('says who has deleted the lock, and how long to wait', () => {
    const write = named(create(stored(record({ holder: 'b' }), t0 + 3000, 'b')));
    const endedBy = 'system:serviceaccount:ops:janitor';
    const deleted = facts({ tombstone: { ...tombstone, state: held, endedBy } });
    expect(decide(write, deleted, builtInDefaults).violations[0]?.freedBy).toBe(endedBy);
    const message = messageOf(write, deleted);
    expect(message).toMatch(
      /deleted by `ops\/janitor` while held; .*; expires in at most 13\d s; waiting is right; \[/,
    );
    expect(message).toContain(nameEnd);
    if (namespace === 'shop') expect(message.length).toBeLessThanOrEqual(240);
  });
});

describe('a text from a lock', () => {
  it.each([
    ['a-0', '`a-0`'],
    ['', '``'],
    ['a`b', '`a\\u{60}b`'],
    ['a\nb', '`a\\u{a}b`'],
    ['\u001b[31m', '`\\u{1b}[31m`'],
    ['\u202e', '`\\u{202e}`'],
    ['ä', '`ä`'],
  ])('%j is shown as %s', (text, shown) => expect(quoteUntrustedText(text)).toBe(shown));

  it('is truncated to 300 characters', () => {
    expect(quoteUntrustedText('a'.repeat(300))).toBe(`\`${'a'.repeat(300)}\``);
    expect(quoteUntrustedText('a'.repeat(301))).toBe(`\`${'a'.repeat(300)}...\``);
  });
});
