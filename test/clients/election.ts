/** The candidates of one lock, each with the token of its own pod, and who of them led when. */
import { randomUUID } from 'node:crypto';
import { vi } from 'vitest';

import { CandidateProcess, type CandidateEvent } from '../../src/sandbox/candidate-process.ts';
import type { TestNamespace } from '../support/identities.ts';
import type { Program } from './programs.ts';

export const lockName = 'lock';

/** LIMIT: the lease is twice client-go's default, so that it cannot expire while a test releases the lock. */
export const times = { leaseDurationMs: 30_000, renewDeadlineMs: 20_000, retryPeriodMs: 2_000 };

/** LIMIT: longer than a lease, so that a release without effect is reported with its time. */
export const patience = { timeout: 2 * times.leaseDurationMs, interval: 100 };

/** A candidate exits when it loses the lock, so it has at most one term. */
export interface Term {
  readonly pod: string;
  readonly process: CandidateProcess;
  readonly fromMs: number;
  /** Infinity while it leads. */
  readonly toMs: number;
}

/** Candidates of all elections start one at a time. Several starting JVMs would delay the running ones. */
let lastStart: Promise<unknown> = Promise.resolve();

export class Election {
  readonly #team: TestNamespace;
  readonly #program: Program;
  readonly #candidates = new Map<string, CandidateProcess>();
  readonly #endsMs = new Map<string, number>();

  constructor(team: TestNamespace, program: Program) {
    this.#team = team;
    this.#program = program;
  }

  /** Oldest first. */
  get terms(): Term[] {
    const terms = [...this.#candidates].flatMap(([pod, process]) => {
      const fromMs = timeOf(process, 'started-leading');
      const toMs = timeOf(process, 'stopped-leading') ?? this.#endsMs.get(pod) ?? Infinity;
      return fromMs === null ? [] : [{ pod, process, fromMs, toMs }];
    });
    return terms.toSorted((a, b) => a.fromMs - b.fromMs);
  }

  get leaders(): Term[] {
    return this.terms.filter(({ toMs }) => toMs === Infinity);
  }

  get running(): CandidateProcess[] {
    return [...this.#candidates.values()].filter(({ hasEnded }) => !hasEnded);
  }

  get lastLines(): string {
    return [...this.#candidates].map(([pod, { lastLines }]) => `${pod}:\n${lastLines}`).join('\n');
  }

  /** Resolves once `count` candidates run, and each has seen the lock. */
  async scaleTo(count: number): Promise<void> {
    for (let index = this.running.length; index < count; index += 1) {
      const start = lastStart.then(() => this.#start());
      lastStart = start.catch(() => undefined);
      await start;
    }
  }

  untilLeader(): Promise<Term> {
    return vi.waitFor(() => {
      const [leader] = this.leaders;
      if (leader === undefined) throw new Error('nobody leads');
      return leader;
    }, patience);
  }

  /** Resolves to the term that has ended. */
  async killLeader(): Promise<Term> {
    const leader = await this.untilLeader();
    await leader.process.kill();
    return { ...leader, toMs: Date.now() };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.running.map((each) => each.kill()));
  }

  async #start(): Promise<void> {
    const pod = `candidate-${this.#candidates.size}`;
    const { kubeconfig } = await this.#team.pod(pod, 'candidate');
    const lock = { namespace: this.#team.name, name: lockName };
    const identity = `${pod}_${randomUUID()}`;
    const process = new CandidateProcess({ ...this.#program, ...times, ...lock, kubeconfig, identity });
    this.#candidates.set(pod, process);
    void process.untilEnd().then(() => this.#endsMs.set(pod, Date.now()));
    await process.until('new-leader');
  }
}

function timeOf({ events }: CandidateProcess, kind: CandidateEvent['event']): number | null {
  const found = events.find(({ event }) => event === kind);
  return found === undefined ? null : Date.parse(found.at);
}
