/** The steps that are possible in a world, what each one costs, and its words. */
import { fieldsOf, lastStampOf } from './object.ts';
import {
  sides,
  type ReplicaChange,
  type SearchStep,
  type Setup,
  type Side,
  type World,
  type WriteStep,
} from './world.ts';
import {
  collectorWrites,
  honestWrites,
  isCandidate,
  personWrites,
  strangerCopies,
  strangerTakes,
  strangerWrites,
  type Sight,
  type Write,
} from './writes.ts';

/** How many steps of each sort a story may have. The garbage collector, and the arrival of what was late, are free. */
export interface Depth {
  /** Writes of the thief, besides the one that takes the lock. */
  readonly stranger: number;
  /** Writes of the leader and the candidate, and the end of the leader's process, besides a last write. */
  readonly honest: number;
  readonly waits: number;
  /** Reviews of writes that are not stored, slow lookups, late watches, late facts and restarts. */
  readonly faults: number;
}

/** LIMIT: a lease of one second expires in the short wait. A whole lease outlasts either wait, but not both. */
const waitsMs = [4_000, 12_000];

const faults: readonly ReplicaChange[] = ['watch falls behind', 'facts fall behind', 'process restarts'];

/** The depth that is left after a step. A negative number means that the step is checked, but ends its story. */
export function spend(left: Depth, step: SearchStep): Depth {
  const less = (sort: keyof Depth, depth = left): Depth => ({ ...depth, [sort]: depth[sort] - 1 });
  switch (step.kind) {
    case 'unanswered':
      return { ...left, faults: -1 };
    case 'wait':
      return less('waits');
    case 'leader ends':
      return less('honest');
    case 'replica':
      return faults.includes(step.change) ? less('faults') : left;
    case 'write': {
      if (step.lostOn !== undefined) return less('faults');
      const { actor } = step.write;
      const rest = actor === 'collector' ? left : less(isCandidate(actor) ? 'honest' : 'stranger');
      return step.isSlow ? less('faults', rest) : rest;
    }
  }
}

export function stepsIn(world: World, left: Depth, setup: Setup): readonly SearchStep[] {
  const writes = writesOn(world, world.object, setup, left.stranger > 0);
  const steps: SearchStep[] = writes.flatMap((write) => atEachReplica({ kind: 'write', write }));
  if (setup.thief === 'stranger' && world.object === null && world.cached.previous !== null)
    for (const write of strangerTakes({ ...world, program: setup }))
      steps.push(...atEachReplica({ kind: 'write', write, isApplied: true }));
  if (setup.hasOutage) steps.push(...writes.map((write) => ({ kind: 'unanswered', write }) as const));
  if (left.waits > 0) steps.push(...waitsMs.map((ms) => ({ kind: 'wait', ms }) as const));
  if (left.honest > 0 && !world.hasLeaderEnded) steps.push({ kind: 'leader ends' });
  if (left.faults > 0 && !setup.hasOnlySlowReads) steps.push(...lostWrites(world, setup));
  if (left.faults > 0)
    steps.push(...writes.flatMap((write) => atEachReplica({ kind: 'write', write, isSlow: true })));
  if (setup.hasOnlySlowReads) return steps;
  for (const side of sides)
    for (const change of changesOf(world, side))
      if (left.faults > 0 || !faults.includes(change)) steps.push({ kind: 'replica', side, change });
  return steps;
}

/** The same step, but the events and facts that its review waits for arrive in time. */
export function inTime(step: SearchStep): SearchStep {
  return step.kind === 'write' ? { ...step, isInTime: true } : step;
}

function writesOn(world: World, object: World['object'], program: Setup, mayPrepare: boolean): Write[] {
  const { nowMs } = world;
  const deleted = object === null ? world.cached.previous : null;
  const sight: Sight = { program, object, nowMs };
  // client-go waits for a whole lease after the last change that it saw.
  const hasRunOut = nowMs >= lastStampOf(object) + 1_000 + (fieldsOf(object).durationS ?? 0) * 1_000;
  const honest = [
    ...(world.hasLeaderEnded ? [] : honestWrites('leader', sight, hasRunOut)),
    ...honestWrites('candidate', sight, hasRunOut),
    ...collectorWrites(sight),
  ];
  if (program.thief === 'person') return [...honest, ...personWrites(sight, mayPrepare)];
  return [
    ...honest,
    ...strangerTakes(sight),
    ...(mayPrepare ? strangerWrites(sight) : []),
    ...(mayPrepare && deleted !== null ? strangerCopies(deleted, program) : []),
  ];
}

function lostWrites(world: World, setup: Setup): WriteStep[] {
  const { first, previous } = world.cached;
  const objects = { current: world.object, previous: previous === first ? null : previous, first };
  return (['current', 'previous', 'first'] as const).flatMap((lostOn) => {
    if (lostOn !== 'current' && objects[lostOn] === null) return [];
    const all = writesOn(world, objects[lostOn], setup, true);
    // A creation has no old object, and the stranger's creations of a lock that exists are lost anyway.
    const updates = all.filter(({ request }) => request.verb !== 'create' || objects[lostOn] === null);
    return updates.flatMap((write) => atEachReplica({ kind: 'write', write, lostOn }));
  });
}

function atEachReplica(step: Omit<WriteStep, 'side'>): WriteStep[] {
  return sides.map((side) => ({ ...step, side }));
}

function changesOf(world: World, side: Side): readonly ReplicaChange[] {
  const { lateEvents, areFactsLate } = world[side];
  const changes: ReplicaChange[] = ['process restarts', areFactsLate ? 'facts arrive' : 'facts fall behind'];
  if (lateEvents === null) changes.push('watch falls behind');
  else if (lateEvents.length > 0) changes.push('watch shows an event', 'watch lists again');
  return changes;
}

const lostWords = {
  current: ', but the write is not stored',
  previous: ', but that is reviewed on the object before the last write, and not stored',
  first: ', but that is reviewed on an object that is a lease old, and not stored',
};

export function describeStep(step: SearchStep): string {
  switch (step.kind) {
    case 'unanswered':
      return `the ${step.write.actor} ${step.write.text}, and no replica answers`;
    case 'wait':
      return `${step.ms / 1_000} s pass`;
    case 'leader ends':
      return 'the leader’s pod ends';
    case 'replica':
      return `${step.side}’s ${step.change}`;
    case 'write': {
      const { write, side, lostOn, isSlow } = step;
      const fault = lostOn === undefined ? (isSlow ? ', and the lookup is slow' : '') : lostWords[lostOn];
      const how = step.isApplied ? ' by server-side apply' : '';
      const wait = step.isInTime ? ', after a wait for what is late' : '';
      return `the ${write.actor} ${write.text}${how} at ${side}${wait}${fault}`;
    }
  }
}
