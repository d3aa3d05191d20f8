/**
 * Tries every sequence of steps up to a depth, breadth first, so that the first counterexample is a shortest one. Worlds that differ only in
 * the numbers of their versions, or in the names of their replicas, are one state.
 */
import { hash } from 'node:crypto';

import type { Replica } from './replica.ts';
import { describeStep, inTime, spend, stepsIn, type Depth } from './steps.ts';
import type { Exception } from './truth.ts';
import { after, firstWorld, type Result, type SearchStep, type Setup, type World } from './world.ts';

export interface Counterexample {
  readonly broken: NonNullable<Result['broken']>;
  readonly steps: readonly SearchStep[];
}

export interface Report {
  readonly states: number;
  /** Shortest first. A longer story is left out if it only adds steps to one that is listed. */
  readonly counterexamples: readonly Counterexample[];
  /** The shortest story for each exception that was needed. */
  readonly excused: ReadonlyMap<`${Counterexample['broken']}: ${Exception}`, Counterexample>;
  /** How often each clause rejected a write. */
  readonly rejections: ReadonlyMap<string, number>;
}

interface Story {
  readonly step: SearchStep;
  readonly before: Story | null;
}

interface Node {
  readonly world: World;
  readonly left: Depth;
  readonly story: Story | null;
}

/** Stops after `counterexamplesMax` have been found. */
export async function search(setup: Setup, depth: Depth, counterexamplesMax = 1): Promise<Report> {
  const seen = new Map<string, Depth[]>();
  const findings = new Findings();
  let level: Node[] = [{ world: await firstWorld(setup), left: depth, story: null }];
  while (level.length > 0) {
    const nextLevel: Node[] = [];
    for (let node = level.pop(); node !== undefined; node = level.pop()) {
      const isSymmetric = textOf(node.world.A) === textOf(node.world.B);
      const steps = [...stepsIn(node.world, node.left, setup)];
      for (const step of steps) {
        if (isSymmetric && 'side' in step && step.side === 'B') continue;
        const left = spend(node.left, step);
        const isLast = Math.min(left.stranger, left.honest, left.waits, left.faults) < 0;
        const result = await after(node.world, step, setup, isLast);
        if (result.isOverdue === true) steps.push(inTime(step));
        const next = { world: result.world, left, story: { step, before: node.story } };
        findings.add(result, next.story);
        if (findings.counterexamples.length >= counterexamplesMax) return findings.report(seen.size);
        if (result.broken === null && !isLast && goesOn(node, next, result) && isNew(seen, next))
          nextLevel.push(next);
      }
    }
    level = nextLevel.reverse();
  }
  return findings.report(seen.size);
}

export function describeStory({ broken, steps }: Counterexample): string {
  return [`${broken}:`, ...steps.map((step, index) => `  ${index + 1}. ${describeStep(step)}`)].join('\n');
}

/** Leaves out the steps that need not be followed, before the costly comparison with all states. */
function goesOn({ world: old }: Node, { world, story }: Node, { decision, isUnanswered }: Result): boolean {
  const step = story?.step;
  if (step?.kind !== 'write') return true;
  if (step.isSlow && isUnanswered !== true) return false;
  // A write that leaves no trace in its replica has the same result at the other one, if it is allowed there.
  if (decision === null && step.side === 'B') return false;
  return world.object !== old.object || decision?.effect != null || world.truth !== old.truth;
}

/** A state is searched again only if more depth of some sort is left than before. */
function isNew(seen: Map<string, Depth[]>, { world, left }: Node): boolean {
  const key = keyOf(world, left);
  const earlier = seen.get(key) ?? [];
  const covers = ({ stranger, honest, waits, faults }: Depth): boolean =>
    stranger >= left.stranger && honest >= left.honest && waits >= left.waits && faults >= left.faults;
  if (earlier.some(covers)) return false;
  seen.set(key, [...earlier, left]);
  return true;
}

const versionPattern = /(?<!\d)7\d{6}(?!\d)/g;

/** Only the order of versions matters, so each is replaced by its rank. The API server's cache matters only to a fault, or to the apply of a deleted lock. */
function keyOf({ A, B, cached, ...rest }: World, left: Depth): string {
  const text =
    JSON.stringify([
      { ...rest, version: null },
      left.faults > 0 ? cached : rest.object ? null : cached.previous,
    ]) + [textOf(A), textOf(B)].sort().join();
  const versions = [...new Set(text.match(versionPattern))].sort();
  const ranked = text.replace(versionPattern, (version) => String(versions.indexOf(version)));
  return hash('sha1', ranked, 'base64');
}

/** A replica's own facts are among the shared ones, so it does not matter which replica has published them. */
function textOf({ memory, ...rest }: Replica): string {
  // Earlier durations matter only under a policy's bounds and conditions, which no search has.
  return JSON.stringify([rest, { ...memory, own: null, learntAt: null }]).replaceAll(
    /,"earlierLeasesMs":\{.*?\}/g,
    '',
  );
}

class Findings {
  readonly counterexamples: Counterexample[] = [];
  readonly #excused = new Map<`${Counterexample['broken']}: ${Exception}`, Counterexample>();
  readonly #rejections = new Map<string, number>();

  add({ broken, exception, decision }: Result, story: Story): void {
    const clause = decision?.outcome === 'Deny' ? decision.violations[0]?.clause : undefined;
    if (clause !== undefined) this.#rejections.set(clause, (this.#rejections.get(clause) ?? 0) + 1);
    if (broken === null || (exception !== null && this.#excused.has(`${broken}: ${exception}`))) return;
    const found = { broken, steps: stepsOf(story) };
    if (exception !== null) this.#excused.set(`${broken}: ${exception}`, found);
    else if (!this.counterexamples.some((each) => isVariant(found, each))) this.counterexamples.push(found);
  }

  report(states: number): Report {
    return {
      states,
      counterexamples: this.counterexamples,
      excused: this.#excused,
      rejections: this.#rejections,
    };
  }
}

function stepsOf(story: Story | null): SearchStep[] {
  return story === null ? [] : [...stepsOf(story.before), story.step];
}

/** Whether a story has all the steps that prepare `known`, in any order and at any replica. */
function isVariant(story: Counterexample, known: Counterexample): boolean {
  const wordsOf = (step: SearchStep): string => describeStep('side' in step ? { ...step, side: 'A' } : step);
  const words = story.steps.map(wordsOf);
  // It does not matter who takes the lock in the end. But an unreadable record is another way, and must not hide the others.
  const last = known.steps.at(-1);
  const isGarbled =
    last?.kind === 'write' &&
    last.write.request.verb !== 'delete' &&
    last.write.request.content.record === 'garbled';
  const needed = isGarbled ? known.steps : known.steps.slice(0, -1);
  return story.broken === known.broken && needed.every((step) => words.includes(wordsOf(step)));
}
