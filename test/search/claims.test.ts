/** Holds what lockwarden says of a lock, in its reports and in the table of docs/limits.md, against all short sequences of thefts. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { read } from '../project/style/tree.ts';
import { cases, isTrial } from '../support/effort.ts';
import { seed } from '../support/seed.ts';
import { fates } from './fates.ts';
import { identities, neighbours, thiefNames, workloads, type Holder, type WriterName } from './holders.ts';
import {
  afterFate,
  afterStep,
  findHarm,
  isCalledProtected,
  isTaken,
  sceneOf,
  type Scene,
  type StepName,
} from './sequences.ts';

const keysOf = <Key extends string>(table: Record<Key, unknown>) =>
  fc.constantFrom(...(Object.keys(table) as Key[]));
const mostly = <T>(usual: T, ...others: T[]) => fc.constantFrom(usual, usual, usual, ...others);

const anyHolder: fc.Arbitrary<Holder> = fc.record({
  kind: fc.constantFrom('Lease', 'ConfigMap'),
  workload: keysOf(workloads),
  identity: keysOf(identities),
  login: mostly<Holder['login']>('token', 'kubeconfig'),
  wasThereFirst: fc.boolean(),
  isCreatedEmpty: mostly(false, true),
  hasRenewed: mostly(true, false),
  countsTransitions: mostly(true, false),
  durationS: mostly(15, 137, 300),
  neighbour: keysOf(neighbours),
});

const usual: Holder = {
  kind: 'Lease',
  workload: 'Deployment',
  identity: 'pod and UUID',
  login: 'token',
  wasThereFirst: false,
  isCreatedEmpty: false,
  hasRenewed: true,
  countsTransitions: true,
  durationS: 15,
  neighbour: 'a Job',
};
const firstDay: Holder = { ...usual, workload: 'StatefulSet', identity: 'pod', wasThereFirst: true };

it('a lock is called protected if and only if no three writes give it a second holder', async () => {
  const isClaimTrue = async (holder: Holder): Promise<void> => {
    const scene = await sceneOf(holder);
    const harm = await findHarm(scene, { thieves: thiefNames, length: 3 });
    expect(harm).toEqual(isCalledProtected(scene) ? null : expect.stringMatching(/a thief takes it$/u));
  };
  const examples: [Holder][] = [
    [{ ...firstDay, neighbour: 'a pod that is named like the workload' }],
    [{ ...firstDay, neighbour: 'a pod on a node that is named like the workload' }],
    [{ ...firstDay, login: 'kubeconfig', kind: 'ConfigMap' }],
    [{ ...firstDay, login: 'kubeconfig', isCreatedEmpty: true }],
    [{ ...firstDay, countsTransitions: false }],
  ];
  await fc.assert(fc.property(anyHolder, isClaimTrue), { seed, examples, numRuns: cases(40, 600) });
});

describe('whatever happens to the holder’s pod', () => {
  const endings: readonly StepName[] = [
    'releases it',
    'empties it',
    'deletes it',
    'shortens the lease',
    'creates it empty',
    'creates it released',
  ];
  const mayRun = fates.filter((fate) => fate !== 'has ended');
  const anyElection = anyHolder.map((holder): Holder => ({
    ...holder,
    login: holder.wasThereFirst ? holder.login : 'token',
    hasRenewed: true,
    countsTransitions: true,
    durationS: Math.min(holder.durationS ?? 0, 137),
  }));

  it('no stranger ends a protected election, even if new replicas start in between', async () => {
    const isKept = async (
      holder: Holder,
      fate: (typeof mayRun)[number],
      rolloutAfter: number | null,
    ): Promise<void> => {
      const scene = await sceneOf(holder);
      fc.pre(isCalledProtected(scene));
      // A pod that inherits the holder's whole identity is the holder.
      const isInherited = scene.writers['the replacement'].identity === scene.own.holder;
      const replacement =
        fate === 'is replaced under its name' && !isInherited ? (['the replacement'] as const) : [];
      // New replicas know only what an edited lock shows. Stamps, a token and a pod's name make up for that (rare-cases.md).
      const needsMemory = holder.wasThereFirst || holder.isCreatedEmpty || holder.identity === 'UUID';
      const mayBeDisguised = rolloutAfter !== null && needsMemory;
      const harm = await findHarm(afterFate(scene, fate), {
        thieves: [...thiefNames, 'the collector', ...replacement],
        length: isTrial ? 3 : 2,
        rolloutAfter,
        isAllowed: (step) => !mayBeDisguised || endings.includes(step),
      });
      expect(harm).toBeNull();
    };
    const examples: Parameters<typeof isKept>[] = [
      [usual, 'is deleted by force', null],
      [usual, 'is gone without a trace', 1],
      [usual, 'runs', 2],
      [{ ...usual, isCreatedEmpty: true }, 'runs', 2],
      [{ ...usual, identity: 'UUID' }, 'is gone without a trace', null],
      [{ ...usual, workload: 'StatefulSet' }, 'is replaced under its name', null],
      [firstDay, 'is deleted by force', 1],
    ];
    const property = fc.property(
      anyElection,
      fc.constantFrom(...mayRun),
      fc.constantFrom(null, 0, 1, 2),
      isKept,
    );
    await fc.assert(property, { seed, examples, numRuns: cases(24, 300) });
  });

  it.each(['kubectl', 'a rival', 'the collector'] as const)(
    '%s frees the lock once the holder has ended',
    async (by) => {
      for (const holder of [usual, firstDay]) {
        const scene = await afterStep(afterFate(await sceneOf(holder), 'has ended'), by, 'deletes it');
        expect(scene !== null && (await isTaken(scene))).toBe(true);
      }
    },
  );
});

const byHand: Holder = { ...usual, identity: 'node', login: 'kubectl', hasRenewed: false, durationS: 600 };
const ofDaemons: Holder = { ...usual, workload: 'DaemonSet', identity: 'node' };

/** The holders that each row of the table stands for, by its first cell. */
const rows: Record<string, readonly Holder[]> = {
  'controller-runtime in a pod': [usual],
  "a pod, under the pod's name": [{ ...usual, identity: 'pod' }],
  'either of those, if it led before the installation': [{ ...usual, wasThereFirst: true }, firstDay],
  "a DaemonSet's pod, under its node's name, as with kube-vip": [ofDaemons],
  "another pod, under its node's name, as with Cilium": [{ ...usual, identity: 'node' }],
  'controller-runtime with a kubeconfig': [{ ...usual, identity: 'node and UUID', login: 'kubeconfig' }],
  "a leader with a kubeconfig, under its host's name, or a pod that led under its node's name before the installation":
    [
      { ...usual, identity: 'node', login: 'kubeconfig' },
      { ...ofDaemons, wasThereFirst: true },
    ],
  'a lock made by hand, with a duration and a renew time': [byHand],
  'a lock without a duration': [{ ...byHand, durationS: null }],
};

async function passesAfter(scene: Scene, by: WriterName, step: StepName): Promise<boolean> {
  return await isTaken((await afterStep(scene, by, step)) ?? scene);
}

async function passesWithin(
  scene: Scene,
  thieves: readonly WriterName[],
  without?: StepName,
): Promise<boolean> {
  const harm = await findHarm(scene, { thieves, length: 3, isAllowed: (step) => step !== without });
  expect(harm ?? '').not.toMatch(/the holder is rejected$/u);
  return harm !== null;
}

/** Whether the theft passes, by the heading of its column. */
const columns: Record<string, (scene: Scene) => Promise<boolean>> = {
  'a rival takes it': isTaken,
  'a rival releases it': (scene) => passesAfter(scene, 'a rival', 'releases it'),
  'a rival empties it': (scene) => passesAfter(scene, 'a rival', 'empties it'),
  'a rival deletes it': (scene) => passesAfter(scene, 'a rival', 'deletes it'),
  'kubectl edits it': (scene) => passesWithin(scene, ['kubectl'], 'deletes it'),
  'kubectl deletes it': (scene) => passesWithin(scene, ['kubectl']),
  'any three writes': (scene) => passesWithin(scene, thiefNames),
};

const [table = ''] = /(?:^\|.*\n)+/mu.exec(read('docs/limits.md')) ?? [];
const [[, ...headings] = [], , ...printed] = table
  .trim()
  .split('\n')
  .map((line) => line.replaceAll('**', '').slice(2, -2).split(' | '));

describe('the table in docs/limits.md', () => {
  it('has every holder and every theft', () => {
    expect(printed.map(([name]) => name)).toEqual(Object.keys(rows));
    expect(headings).toEqual(Object.keys(columns));
  });

  it.each(printed)('is right about %s', async (name = '', ...cells) => {
    const variants = rows[name]!.flatMap((holder): Holder[] => [
      holder,
      { ...holder, kind: 'ConfigMap' },
      // All renewals of a lock without stamps are checked, so lockwarden would soon see the token of an older holder.
      { ...holder, isCreatedEmpty: !holder.wasThereFirst },
    ]);
    for (const holder of variants) {
      const scene = await sceneOf(holder);
      const played: string[] = [];
      for (const passes of Object.values(columns)) played.push((await passes(scene)) ? 'passes' : 'rejected');
      expect(played, JSON.stringify(holder)).toEqual(cells);
      expect(isCalledProtected(scene)).toBe(cells.at(-1) === 'rejected');
    }
  });
});
