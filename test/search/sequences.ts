/**
 * Plays every short sequence of writes by several thieves against one holder, on two healthy replicas. Something may happen to the holder's
 * pod first, and new replicas may start in between. `search.ts` has one thief at a time, and faults instead.
 */
import { hash } from 'node:crypto';
import type { ProcessLookup } from '../../src/core/facts.ts';
import { guessPodNames } from '../../src/core/holder/holder-pod.ts';
import type { LockWrite } from '../../src/core/lock.ts';
import { nextLockMemory } from '../../src/core/memory/lock-memory.ts';
import {
  mergeSharedFacts,
  noSharedLockFacts,
  type SharedLockFacts,
} from '../../src/core/memory/shared-facts.ts';
import { holderPodsOf } from '../../src/core/memory/stored.ts';
import { builtInDefaults } from '../../src/core/settings.ts';
import { protectionWhileCalled } from '../../src/features/protection/protection.ts';
import { encodeFactLine, parseFactLine } from '../../src/webhook/facts/fact-entry.ts';
import { t0 } from '../support/locks.ts';
import { afterEdit, stateOfEdited, type EditedLock } from './edited-lock.ts';
import { lookUp, type PodFate } from './fates.ts';
import {
  thiefNames,
  workloads,
  writersAround,
  type Holder,
  type Writer,
  type WriterName,
} from './holders.ts';
import { isSent, noFields, type Content, type Fields } from './object.ts';
import * as replicas from './replica.ts';
import { namespace } from './writes.ts';

export interface Scene {
  readonly holder: Holder;
  readonly writers: Readonly<Record<WriterName, Writer>>;
  readonly nowMs: number;
  readonly version: number;
  readonly object: EditedLock | null;
  /** The record that the holder last wrote. */
  readonly own: Fields;
  /** The first gets the next write. They take turns. */
  readonly replicas: readonly replicas.Replica[];
  /** The facts that replicas have published. */
  readonly shared: SharedLockFacts;
  readonly pod: PodFate;
}

const lockOf = ({ kind }: Holder) => ({ kind, namespace, name: 'election' });

type Change = Fields | 'delete' | 'clear the stamps';
type Step = (old: Fields, nowMs: number) => Change;

const hourMs = 3_600_000;
const released: Step = (old, now) => ({ ...old, holder: null, durationS: 1, renewed: now, acquired: now });

const updates = {
  'releases it': released,
  'empties it': (old) => ({ ...old, holder: null }),
  'deletes it': () => 'delete',
  'shortens the lease': (old) => ({ ...old, durationS: 1 }),
  'renews with a short lease': (old, now) => ({ ...old, durationS: 2, renewed: now }),
  'lengthens the lease': (old) => ({ ...old, durationS: 600 }),
  'removes the duration': (old) => ({ ...old, durationS: null }),
  renews: (old, now) => ({ ...old, renewed: now }),
  'sets the renew time back': (old, now) => ({ ...old, renewed: now - hourMs }),
  'removes the renew time': (old) => ({ ...old, renewed: null }),
  'sets the acquire time': (old, now) => ({ ...old, acquired: now }),
  'removes the transitions': (old) => ({ ...old, transitions: null }),
  'counts a transition': (old) => ({ ...old, transitions: (old.transitions ?? 0) + 1 }),
  'clears the stamps': () => 'clear the stamps',
} satisfies Record<string, Step>;

/** Each gets the record that the holder last wrote. */
const creations = {
  'creates it empty': () => noFields,
  'creates it released': released,
  'creates a copy': (own) => own,
  'creates a new copy': (own, now) => ({ ...own, renewed: now, acquired: now }),
  'creates an old copy': (own, now) => ({ ...own, renewed: now - hourMs }),
  'creates a short copy': (own, now) => ({ ...own, renewed: now, durationS: 1 }),
  'creates a copy without a duration': (own) => ({ ...own, durationS: null }),
} satisfies Record<string, Step>;

export type StepName = keyof typeof updates | keyof typeof creations;
const steps: Readonly<Record<StepName, Step>> = { ...updates, ...creations };

/** The scene a moment after the holder's last write. */
export async function sceneOf(holder: Holder): Promise<Scene> {
  const { durationS, countsTransitions, wasThereFirst } = holder;
  const writers = writersAround(holder);
  const nowMs = t0 + 200;
  const transitions = countsTransitions ? 0 : null;
  const own = {
    holder: writers['the holder'].identity,
    durationS,
    renewed: nowMs,
    acquired: nowMs,
    transitions,
  };
  const pair = [replicas.newReplica, replicas.newReplica];
  let scene: Scene = {
    holder,
    writers,
    nowMs,
    version: 100,
    object: null,
    own,
    replicas: wasThereFirst ? [] : pair,
    shared: noSharedLockFacts,
    pod: { fate: 'runs', name: workloads[holder.workload][0], startedAtMs: t0, atMs: t0, version: 0 },
  };
  if (holder.isCreatedEmpty) scene = (await afterChange(scene, 'kubectl', noFields, true))!;
  scene = (await afterChange(scene, 'the holder', own))!;
  if (wasThereFirst) scene = withPodFound({ ...scene, replicas: pair.map((each) => listed(each, scene)) });
  return holder.hasRenewed ? (await afterRenewal(later(scene, 2_000)))! : scene;
}

/** The scene after something has happened to the holder's pod. */
export function afterFate(scene: Scene, fate: PodFate['fate']): Scene {
  const version = scene.version + 1;
  return { ...scene, version, pod: { ...scene.pod, fate, atMs: scene.nowMs, version } };
}

/** The scene after a rollout. The new replicas know only the lock, and the facts as their ConfigMap stores them. */
function afterRollout(scene: Scene): Scene {
  const line = parseFactLine(encodeFactLine(lockOf(scene.holder), scene.shared) ?? '');
  if (line === 'broken') throw new Error('the facts cannot be stored');
  const started = replicas.afterSharing(listed(replicas.newReplica, scene), line.facts, scene.nowMs);
  return { ...scene, replicas: [started, started] };
}

function listed(replica: replicas.Replica, { object, nowMs }: Scene): replicas.Replica {
  return replicas.afterList(replica, object && stateOfEdited(object), nowMs);
}

/** Lets the replicas look up the pod that the identity names. */
function withPodFound(scene: Scene): Scene {
  const [name] = workloads[scene.holder.workload];
  if (!guessPodNames(scene.own.holder ?? '').includes(name)) return scene;
  const found = scene.replicas.map((replica) => {
    const { stored, known } = replica.memory;
    if (stored === null || holderPodsOf(stored, known.holderPodFacts).length > 0) return replica;
    const pod = { namespace, name, uid: name };
    return { ...replica, memory: nextLockMemory(replica.memory, { kind: 'found', stored, pod }) };
  });
  return informed({ ...scene, replicas: found });
}

/** Lets each replica publish its facts, and read those of the other. */
function informed(scene: Scene): Scene {
  const shared = scene.replicas.reduce((all, { memory }) => mergeSharedFacts(all, memory.own), scene.shared);
  const pair = scene.replicas.map((each) => replicas.afterSharing(each, shared, scene.nowMs));
  return { ...scene, shared, replicas: pair };
}

function later(scene: Scene, ms: number): Scene {
  return { ...scene, nowMs: scene.nowMs + ms };
}

/** Whether `status`, `locks` and `explain` would call the lock protected, from either replica's facts. */
export function isCalledProtected({ holder, replicas: pair, nowMs }: Scene): boolean {
  const target = { lock: lockOf(holder), now: replicas.serverTime(nowMs) };
  return pair.some(
    ({ memory }) => protectionWhileCalled({ ...target, memory }, builtInDefaults).state === 'Enforcing',
  );
}

/** The scene after one write, or null if that is rejected. */
async function afterChange(
  scene: Scene,
  by: WriterName,
  change: Change,
  clearsStamps = change === 'clear the stamps',
): Promise<Scene | null> {
  const { holder, object: old, nowMs } = scene;
  const { requester, manager } = scene.writers[by];
  const version = scene.version + 1;
  const fields = typeof change === 'string' ? (old?.fields ?? noFields) : change;
  const edit = { kind: holder.kind, manager, fields, clearsStamps, nowMs, version };
  const object = change === 'delete' ? null : afterEdit(old, edit);
  const before = old && stateOfEdited(old);
  const after = object && stateOfEdited(object);
  const write: LockWrite = {
    operation: before === null ? 'CREATE' : after === null ? 'DELETE' : 'UPDATE',
    lock: lockOf(holder),
    before,
    after: after && { ...after, version: before?.version ?? null },
    requester,
    dryRun: false,
    ...(after !== null && manager.startsWith('kubectl') && { manager }),
  };
  const [first, ...others] = scene.replicas;
  if (first === undefined) return { ...scene, object, version };
  const given = {
    write,
    settings: builtInDefaults,
    nowMs,
    processOf: (question: ProcessLookup) => lookUp(question, scene.pod),
    isSlow: false,
  };
  const isPlain = old !== null && object !== null && !isSent(holder.kind, contentOf(old), contentOf(object));
  const { replica = first, decision = null } = isPlain ? {} : await replicas.review(first, given);
  if (decision?.outcome === 'Deny') return null;
  const event = { state: after ?? { ...before!, version }, isDeleted: after === null };
  const shown = [...others, replica].map((each) => replicas.afterEvent(each, event, nowMs));
  return informed({ ...scene, object, version, replicas: shown });
}

function contentOf({ fields, entries }: EditedLock): Content {
  return { record: fields, hasStamps: entries.length > 0, finalizer: 'none', isOrphaned: false };
}

/** The holder's next write, as client-go makes it: it keeps the acquire time and the count that it reads, and creates a missing lock. */
async function afterRenewal(scene: Scene): Promise<Scene | null> {
  const { own, object, nowMs } = scene;
  const isHeld = object?.fields.holder === own.holder;
  const acquired = isHeld ? object.fields.acquired : nowMs;
  const renewed = { ...own, renewed: nowMs, acquired };
  const next = await afterChange(scene, 'the holder', renewed);
  return next && { ...next, own: renewed };
}

/** The scene after a thief's write, which comes 100 ms after the last. Null if it is rejected. */
export function afterStep(before: Scene, by: WriterName, step: StepName): Promise<Scene | null> {
  const scene = later(before, 100);
  return afterChange(scene, by, steps[step](scene.object?.fields ?? scene.own, scene.nowMs));
}

/** Whether one of the thieves gets the lock at either replica, at once or after a shortened lease has expired. */
export async function isTaken(first: Scene): Promise<boolean> {
  const scenes = [100, 3_200].flatMap((ms) => [
    later(first, ms),
    { ...later(first, ms), replicas: first.replicas.toReversed() },
  ]);
  for (const scene of scenes)
    for (const thief of thiefNames) {
      const { own, object, nowMs } = scene;
      const transitions = own.transitions === null ? null : (object?.fields.transitions ?? 0) + 1;
      const claim = {
        ...own,
        holder: scene.writers[thief].identity,
        renewed: nowMs,
        acquired: nowMs,
        transitions,
      };
      if ((await afterChange(scene, thief, claim)) !== null) return true;
    }
  return false;
}

export interface Sequences {
  /** Who prepares the theft. Any thief may then take the lock. */
  readonly thieves: readonly WriterName[];
  /** The most writes before the one that takes the lock. */
  readonly length: number;
  /** Leaves out the steps for which it is false. */
  readonly isAllowed?: (step: StepName) => boolean;
  /** New replicas start after this many writes. */
  readonly rolloutAfter?: number | null;
}

/** A shortest sequence that gives the lock a second holder, or after which its holder cannot renew. Null if there is none. */
export async function findHarm(first: Scene, sequences: Sequences): Promise<string | null> {
  const seen = new Set<string>();
  let level = [{ scene: first, story: '' }];
  for (let length = 0; level.length > 0; length += 1) {
    const next: typeof level = [];
    if (length === sequences.rolloutAfter)
      level = level.map(({ scene, story }) => ({
        scene: afterRollout(scene),
        story: `${story}new replicas start, `,
      }));
    for (const { scene, story } of level) {
      if (await isTaken(scene)) return `${story}a thief takes it`;
      if ((await afterRenewal(later(scene, 100))) === null) return `${story}the holder is rejected`;
      if (length === sequences.length) continue;
      for await (const [text, after] of stepsFrom(scene, sequences)) {
        const key = keyOf(after);
        if (!seen.has(key)) next.push({ scene: after, story: `${story}${text}, ` });
        seen.add(key);
      }
    }
    level = next;
  }
  return null;
}

/** Equal for scenes that differ only in the name of a lock's deleter, which decides nothing. */
function keyOf({ object, replicas: pair }: Scene): string {
  return hash('sha1', JSON.stringify([object, pair]).replaceAll(/,"endedBy":"[^"]*"/gu, ''));
}

/** The writes that pass. The holder's renewal is among them, because it comes between a thief's writes. */
async function* stepsFrom(scene: Scene, { thieves, isAllowed }: Sequences): AsyncGenerator<[string, Scene]> {
  const renewed = await afterRenewal(later(scene, 100));
  if (renewed !== null) yield ['the holder renews', renewed];
  const names = Object.keys(scene.object === null ? creations : updates) as StepName[];
  for (const step of names.filter((each) => isAllowed?.(each) ?? true))
    for (const thief of thieves) {
      if (thief === 'the collector' && step !== 'deletes it') continue;
      const after = await afterStep(scene, thief, step);
      if (after !== null) yield [`${thief} ${step}`, after];
    }
}
