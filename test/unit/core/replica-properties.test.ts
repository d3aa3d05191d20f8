/** Properties of replicas that share facts, over random histories of a lock. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Decision, Violation } from '../../../src/core/decision.ts';
import type { SharedLockFacts } from '../../../src/core/memory/shared-facts.ts';
import { lockRecordOf } from '../../../src/core/time/stamps.ts';
import { pod, type record } from '../../support/locks.ts';
import { World } from '../../support/world.ts';
import { cases } from '../../support/effort.ts';

/**
 * Well-behaved candidates: `web-0` keeps its identity across pods, and `dep` has a new identity in each process, of any of the `forms`.
 * A thief may delete the lock at any time. Every write is checked by one replica, and also by a reference replica
 * that sees all writes.
 */
const step = fc.record({
  who: fc.constantFrom('web', 'dep'),
  what: fc.constantFrom('take', 'renew', 'release', 'pod', 'process', 'delete', 'steal', 'wait'),
  at: fc.constantFrom('A', 'B', 'nobody'),
});
type ValueOf<Generated> = Generated extends fc.Arbitrary<infer T> ? T : never;
type Step = ValueOf<typeof step>;
const last = fc.record({
  who: fc.constantFrom('web', 'dep', 'thief'),
  what: fc.constantFrom('take', 'renew', 'lengthen', 'release', 'shorten', 'delete'),
});

const uuidOf = (process: number): string => `${String(process).padStart(8, '0')}-2fa1-41d2-883f-0016d3cca427`;
/** The identities of the pod `dep-0`. None may be another replica's name, such as `dep-1`, which would hand the lock on to that pod. */
const forms = {
  'the pod’s name at first': (process: number) => (process === 0 ? 'dep-0' : `run-${process}`),
  'the pod’s name and a UUID': (process: number) => `dep-0_${uuidOf(process)}`,
  'a bare UUID': uuidOf,
  'a counter': (process: number) => `run-${process}`,
};
type Form = keyof typeof forms;
const allForms = Object.keys(forms) as Form[];

class History {
  readonly world = new World({ replicas: ['A', 'B'] });
  readonly #processes = { web: 0, dep: 0 };
  readonly #pods = { web: 0, dep: 0 };
  /** The identity that holds the lock, or held it last. */
  #lastHolder = '';
  /** The last holder at the time when the pod of `dep` was last deleted. */
  #holderAtPodsEnd = '';

  readonly #form: Form;

  constructor(form: Form) {
    this.#form = form;
    this.world.join('all', false);
    this.world.livingPods.add('web-pod-0').add('dep-pod-0').add('thief');
  }

  async play({ who, what, at }: Step): Promise<void> {
    const { world } = this;
    world.advance(1000);
    const mine = this.#holder() === this.identity(who);
    if (what === 'wait') world.advance(16_000);
    if (what === 'process' || what === 'pod') this.#processes[who] += 1;
    if (what === 'pod') {
      if (who === 'dep') this.#holderAtPodsEnd = this.#lastHolder;
      world.livingPods.delete(`${who}-pod-${this.#pods[who]}`);
      this.#pods[who] += 1;
      world.livingPods.add(`${who}-pod-${this.#pods[who]}`);
    }
    if (what === 'take' && !mine) await this.#write(at, who, this.#taking(who));
    if (what === 'renew' && mine) await this.#write(at, who, this.#renewal());
    if (what === 'release' && mine)
      await this.#write(at, who, { ...this.#renewal(), holder: null, durationS: 1 });
    if (world.state !== null && ((what === 'delete' && mine) || what === 'steal'))
      await this.#delete(at, what === 'steal' ? pod('thief') : this.requester(who));
    this.#lastHolder = this.#holder() ?? this.#lastHolder;
  }

  /** Lets replica `name` judge a write without storing it. */
  async end(name: string, { who, what }: ValueOf<typeof last>): Promise<Decision | null> {
    const requester = who === 'thief' ? pod('thief') : this.requester(who);
    if (what === 'take') return this.world.at(name).attempt(requester, this.#taking(who));
    if (this.#holder() === null) return null;
    if (what === 'delete') return this.world.at(name).attemptDelete(requester);
    const changes = {
      renew: {},
      lengthen: { durationS: 30 },
      release: { holder: null, durationS: 1 },
      shorten: { durationS: 2 },
    };
    return this.world.at(name).attempt(requester, { ...this.#renewal(), ...changes[what] });
  }

  /**
   * Whether a replica may go on protecting a dead holder's lease: from a release (U11), or from a creation after a stranger's deletion (C3).
   * If an identity names its pod, a replica can tell a stranger without the shared fact about that pod, and then does not see the pod's end.
   */
  mayMissPodsEnd({ clause }: Violation): boolean {
    const namesPod = this.#lastHolder.startsWith('dep-0_');
    return ['U11', 'C3'].includes(clause) && namesPod && this.#lastHolder === this.#holderAtPodsEnd;
  }

  identity(who: 'web' | 'dep' | 'thief'): string {
    return who === 'dep' ? forms[this.#form](this.#processes.dep) : who;
  }

  requester(who: 'web' | 'dep') {
    return pod(`${who}-0`, `${who}-pod-${this.#pods[who]}`);
  }

  async #write(
    at: Step['at'],
    who: 'web' | 'dep',
    options: Parameters<typeof record>[0] & object,
  ): Promise<void> {
    const decision = await this.world.at('all').attempt(this.requester(who), options);
    if (decision.outcome === 'Deny') return;
    if (at === 'nobody') this.world.writeUnjudged(who, options);
    else await this.world.at(at).write(this.requester(who), options);
  }

  async #delete(at: Step['at'], requester: ReturnType<typeof pod>): Promise<void> {
    await this.world.at('all').attemptDelete(requester);
    if (at === 'nobody') this.world.deleteUnjudged();
    else await this.world.at(at).delete(requester);
  }

  #taking(who: 'web' | 'dep' | 'thief') {
    const before = this.world.state === null ? null : lockRecordOf(this.world.state);
    return { holder: this.identity(who), transitions: before === null ? 0 : (before.transitions ?? 0) + 1 };
  }

  #renewal() {
    const { holder = null, acquireTime, transitions = 0 } = lockRecordOf(this.world.state) ?? {};
    return { holder, acquired: acquireTime?.at ?? null, transitions };
  }

  #holder(): string | null {
    return this.world.state === null ? null : (lockRecordOf(this.world.state)?.holder ?? null);
  }
}

describe('replicas that share facts', () => {
  const deliveries = fc.array(fc.nat(100), { maxLength: 40 });
  const some = (picks: readonly number[], facts: readonly SharedLockFacts[]): readonly SharedLockFacts[] =>
    facts.length === 0 ? [] : picks.map((each) => facts[each % facts.length]!);

  const situation = fc.record({
    steps: fc.array(step, { minLength: 3, maxLength: 14 }),
    ends: fc.array(last, { minLength: 3, maxLength: 3 }),
    starts: fc.nat(14),
    deliveredToB: deliveries,
    deliveredToC: deliveries,
  });

  /** Compares each replica's decisions with those of the reference, and counts its rejections. */
  async function compare(
    history: History,
    { steps, ends, starts, deliveredToB, deliveredToC }: ValueOf<typeof situation>,
  ): Promise<number> {
    let denied = 0;
    const { world } = history;
    for (const [i, each] of steps.entries()) {
      if (i === starts) world.join('C');
      await history.play(each);
      if (i % 3 === 0) world.share('A', (facts) => some(deliveredToB, facts));
    }
    if (starts >= steps.length) world.join('C');
    // A replica forgets its own observations on a deletion, but shared facts still count.
    world.share('all');
    world.share('B', (facts) => some(deliveredToB, facts));
    // A new replica reads the stored facts, which include all but the very latest deletions.
    world.share('C', (facts) => [
      ...some(deliveredToC, facts),
      ...facts.filter((each) => each.deleted !== null),
    ]);
    for (const end of ends) {
      const all = await history.end('all', end);
      for (const name of ['A', 'B', 'C']) {
        const decision = await history.end(name, end);
        if (decision?.outcome === 'Deny') denied += 1;
        // An early takeover passes only on evidence about the holder's pod, which a replica may lack.
        const isEarly = all?.violations.some(({ clause }) => clause === 'U20' || clause === 'U21');
        if (all?.outcome !== 'Allow' || isEarly !== false) continue;
        const rejections = decision?.violations.filter(({ enforcement }) => enforcement === 'Deny');
        expect(rejections?.filter((each) => !history.mayMissPodsEnd(each))).toEqual([]);
      }
    }
    return denied;
  }

  it('never reject what the reference replica allows, even if facts are late, repeated or lost', async () => {
    const denied = new Map<Form, number>();
    const property = fc.property(situation, async (each) => {
      for (const form of allForms)
        denied.set(form, (denied.get(form) ?? 0) + (await compare(new History(form), each)));
    });
    await fc.assert(property, { numRuns: cases(1500) });
    for (const form of allForms) expect(denied.get(form), form).toBeGreaterThan(cases(300));
  });

  describe('after a thief has deleted the lock, and the pod of its holder has ended', () => {
    async function deletedAtB(): Promise<History> {
      const history = new History('the pod’s name and a UUID');
      await history.play({ who: 'dep', what: 'take', at: 'A' });
      await history.play({ who: 'dep', what: 'renew', at: 'A' });
      await history.play({ who: 'web', what: 'steal', at: 'B' });
      await history.play({ who: 'dep', what: 'pod', at: 'A' });
      return history;
    }
    const outcomeAtB = async (history: History) =>
      (await history.end('B', { who: 'web', what: 'take' }))?.outcome;

    it('let a standby in as soon as they learn which pod held it', async () => {
      const history = await deletedAtB();
      expect(await outcomeAtB(history)).toBe('Deny');
      history.world.share('B');
      expect(await outcomeAtB(history)).toBe('Allow');
    });

    it('let a standby in when the lease expires, if that fact is lost', async () => {
      const history = await deletedAtB();
      history.world.advance(13_000);
      expect(await outcomeAtB(history)).toBe('Allow');
    });
  });

  it('decide the same for any order of facts', async () => {
    await fc.assert(
      fc.property(
        fc.array(step, { minLength: 3, maxLength: 14 }),
        fc.array(last, { minLength: 3, maxLength: 3 }),
        fc.nat(1000),
        fc.constantFrom(...allForms),
        async (steps, ends, seed, form) => {
          const history = new History(form);
          for (const each of steps) await history.play(each);
          const { world } = history;
          world.join('C');
          world.join('D');
          world.share('C');
          const shuffled = (facts: readonly SharedLockFacts[]): readonly SharedLockFacts[] =>
            [...facts, ...facts]
              .map((each, i) => ({ each, key: (i * 7919 + seed) % 101 }))
              .sort((a, b) => a.key - b.key)
              .map(({ each }) => each);
          world.share('D', shuffled);
          for (const end of ends) {
            const one = await history.end('C', end);
            const other = await history.end('D', end);
            expect(other?.violations).toEqual(one?.violations);
            expect(other?.question).toEqual(one?.question);
          }
        },
      ),
      { numRuns: cases(500) },
    );
  });
});
