/** What the rotation promises, over random schedules of everything that can happen to it. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { carryOutStep } from '../../../src/certificates/carry-out.ts';
import { caBundleOfState, type CaSecretState } from '../../../src/certificates/authority-state.ts';
import type { chooseLeaf } from '../../../src/certificates/choose-leaf.ts';
import { lifetimesProblem } from '../../../src/certificates/lifetimes.ts';
import { planRotation, type RotationPlan } from '../../../src/certificates/plan.ts';
import { ClusterModel, quick, type Event, type Parts } from './support/cluster-model.ts';
import { second } from './support/rotation.ts';

const replica = fc.integer({ min: 0, max: 2 });
const tick = fc.record({
  kind: fc.constant('tick' as const),
  ms: fc.integer({ min: 100, max: 5000 }),
  stale: fc.boolean(),
});
const trouble = fc.oneof(
  fc.record({ kind: fc.constant('crash' as const), writes: fc.integer({ min: 0, max: 2 }) }),
  fc.record({ kind: fc.constant('restart' as const), replica, downMs: fc.integer({ min: 0, max: 20_000 }) }),
  fc.record({ kind: fc.constant('lag' as const), replica, ms: fc.integer({ min: 500, max: 15_000 }) }),
  fc.record({
    kind: fc.constant('request' as const),
    what: fc.constantFrom('leaf' as const, 'authority' as const),
  }),
);
const jump = fc.record({ kind: fc.constant('jump' as const), ms: fc.integer({ min: 5000, max: 600_000 }) });
const loss = fc.record({
  kind: fc.constant('loseSecret' as const),
  how: fc.constantFrom('deleted' as const, 'truncated' as const),
});
const restore = fc.record({
  kind: fc.constant('loseSecret' as const),
  how: fc.constant('restored' as const),
});
const reset = fc.record({
  kind: fc.constant('reset' as const),
  entry: fc.integer({ min: 0, max: 1 }),
  to: fc.constantFrom('nothing' as const, 'first' as const),
});

const schedule = (...rare: fc.Arbitrary<Event>[]): fc.Arbitrary<readonly Event[]> =>
  fc.array(
    fc.oneof(
      { weight: 10, arbitrary: tick },
      { weight: 4, arbitrary: trouble },
      ...rare.map((arbitrary) => ({ weight: 1, arbitrary })),
    ),
    { minLength: 30, maxLength: 90, size: 'max' },
  );

const calm: Event = { kind: 'tick', ms: second, stale: false };

/** Lets the schedule happen, then calm; says how many handshakes were checked. */
async function run(events: readonly Event[], parts: Partial<Parts> = {}, strict = true): Promise<number> {
  const cluster = new ClusterModel(parts, strict);
  for (let index = 0; index < 3; index += 1) await cluster.apply(calm);
  for (const event of events) await cluster.apply(event);
  // LIMIT: a whole rotation, and the longest absence before it: 20 s down or deaf, 4 s of wait twice, 12 s to retire.
  for (let index = 0; index < 90; index += 1) {
    await cluster.apply(calm);
    if (index > 25 && cluster.isStable()) return cluster.handshakes;
  }
  throw new Error(`not well after a while: ${JSON.stringify(cluster.lastPlan?.next)}`);
}

/** Without shrinking: a smaller schedule takes longer to find than the reason why this one fails. */
const options = { numRuns: 8, endOnFailure: true } as const;

const families = {
  'leaders crash, replicas lag and restart, people ask for rotations': schedule(),
  'time jumps, too': schedule(jump),
  'the Secret is lost, too': schedule(loss, jump),
  'entries are overwritten, too': schedule(reset, jump),
};

describe('a rotation', () => {
  it('is simulated with lifetimes that can work', () => expect(lifetimesProblem(quick)).toBeNull());

  it.each(Object.entries(families))(
    'never fails a call, serves nothing expired and comes to rest when %s',
    async (_, events) => {
      let handshakes = 0;
      await fc.assert(
        fc.property(events, async (happened) => {
          handshakes += await run(happened);
        }),
        options,
      );
      expect(handshakes).toBeGreaterThan(5000);
    },
  );

  it('serves nothing expired and comes to rest when an old Secret is restored and entries overwritten at once', async () => {
    await fc.assert(
      fc.property(schedule(restore, loss, reset, jump), async (happened) => {
        await run(happened, {}, false);
      }),
      options,
    );
  });
});

/** A faulty planner. */
function shortCut(
  change: (planned: RotationPlan, facts: CaSecretState | null) => RotationPlan['actions'],
): typeof planRotation {
  return (facts) => {
    const planned = planRotation(facts);
    const state = facts.authority.kind === 'state' ? facts.authority.state : null;
    return { ...planned, actions: change(planned, state) };
  };
}

/** A replica that serves what is in the Secret and looks at nothing else. */
const withoutChecks: typeof chooseLeaf = ({ leaf }, served) => ({
  leaf: leaf ?? served,
  why: '',
  problem: null,
  works: true,
  issuer: null,
});

const doSwitch = { writes: 'secret', kind: 'switch', why: 'a short cut', token: null } as const;

describe('the simulation', () => {
  const mutants: Record<
    string,
    { readonly parts: Partial<Parts>; readonly events: fc.Arbitrary<readonly Event[]> }
  > = {
    'switches without publishing, or cross-signing': {
      parts: {
        plan: shortCut((planned, state) => (state?.next == null ? planned.actions : [doSwitch])),
        carryOut: async (action, state, terms) => {
          const after = await carryOutStep(action, state, terms);
          return after.next === null ? after : { ...after, next: { ...after.next, cross: null } };
        },
        chooseLeaf: withoutChecks,
      },
      events: schedule(),
    },
    'never publishes': {
      parts: {
        plan: shortCut((planned, state) =>
          state?.next == null ? planned.actions.filter(({ kind }) => kind !== 'publish') : [doSwitch],
        ),
      },
      events: schedule(),
    },
    'retires before replicas are confirmed': {
      parts: {
        plan: shortCut((planned, state) => {
          if (state === null || state.retired.length === 0) return planned.actions;
          return [
            { writes: 'secret', kind: 'retire', why: 'a short cut' },
            {
              writes: 'bundle',
              kind: 'narrow',
              why: 'a short cut',
              bundle: caBundleOfState({ ...state, retired: [] }, state.switchedAtMs ?? 0),
            },
          ];
        }),
      },
      events: schedule(),
    },
    'publishes only what the Secret says': {
      parts: {
        plan: (facts) => {
          const planned = planRotation(facts);
          const { authority, nowMs } = facts;
          if (authority.kind !== 'state') return planned;
          const bundle = caBundleOfState(authority.state, nowMs);
          const actions = planned.actions.map((each) =>
            each.kind === 'publish' ? { ...each, bundle } : each,
          );
          return { ...planned, actions };
        },
      },
      events: schedule(loss),
    },
    'has replicas that look at nothing but the Secret': {
      parts: { chooseLeaf: withoutChecks },
      events: schedule(jump),
    },
  };

  it.each(Object.entries(mutants))('notices a rotation that %s', async (_, { parts, events }) => {
    const checked = fc.assert(
      fc.property(events, async (happened) => {
        await run(happened, parts);
      }),
      { ...options, numRuns: 60 },
    );
    await expect(checked).rejects.toThrow('Property failed');
  });
});
