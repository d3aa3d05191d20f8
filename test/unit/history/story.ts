/** Generates what has really happened to one lock: each request, and how each term has ended. */
import * as fc from 'fast-check';
import type { TermEnding } from '../../../src/history/change.ts';

interface Actor {
  readonly user: string;
  readonly agent: string;
  readonly address: string;
  readonly pod: string | null;
}

/** The fields of a Lease's spec, and a label. */
export interface Fields {
  readonly holderIdentity?: string;
  readonly leaseDurationSeconds?: number;
  readonly acquireTime?: string;
  readonly renewTime?: string;
  readonly leaseTransitions?: number;
  readonly preferredHolder?: string;
  readonly label?: string;
}

export interface Request {
  readonly atMs: number;
  readonly by: Actor;
  readonly verb: 'create' | 'update' | 'patch' | 'delete';
  readonly code: 200 | 403 | 409;
  readonly changed: Fields;
  /** Null while the Lease does not exist. */
  readonly before: Fields | null;
  readonly after: Fields | null;
}

export interface TrueEnding {
  readonly how: TermEnding;
  readonly pod: string;
  /** The last renewal. A source without content takes the holder's release for one more. */
  readonly renewedMs: number;
  readonly wroteMs: number;
  /** Who has led next, and from when. */
  readonly nextPod: string;
  readonly atMs: number;
}

export interface Story {
  readonly requests: readonly Request[];
  readonly endings: readonly TrueEnding[];
  /** The periods in which two pods led under one identity. */
  readonly sharings: readonly { readonly fromMs: number; readonly toMs: number }[];
}

/** What happens to a leader, and the ending that this is. */
const fates = {
  empties: 'released',
  shortens: 'released',
  deletes: 'released',
  crashes: 'expired',
  isRobbed: 'taken',
  isEmptiedByProgram: 'taken',
  isEmptiedByPerson: 'freed',
  pauses: 'paused',
  freezes: 'expired',
  getsTwin: 'shared',
} as const satisfies Record<string, TermEnding>;

type Fate = keyof typeof fates;

const noise = fc.constantFrom(null, null, null, 'label', 'preferredHolder', 'conflict', 'forbidden');

const act = fc.record({
  /** One entry for each renewal: what happens before it. */
  renewals: fc.array(noise, { maxLength: 6 }),
  fate: fc.constantFrom(...(Object.keys(fates) as Fate[])),
  /** What happens while the leader is late or the lock is free. */
  meanwhile: noise,
  podsAhead: fc.integer({ min: 1, max: 2 }),
});

export const plots = fc.record({
  verb: fc.constantFrom('update', 'patch'),
  // The defaults of client-go, cert-manager and OpenShift.
  durations: fc.constantFrom(
    { everyMs: 2_000, leaseMs: 15_000 },
    { everyMs: 15_000, leaseMs: 60_000 },
    { everyMs: 26_000, leaseMs: 137_000 },
  ),
  renewsAtOnce: fc.boolean(),
  acts: fc.array(act, { minLength: 1, maxLength: 5 }),
});

type Generated<T> = T extends fc.Arbitrary<infer Value> ? Value : never;
export type Plot = Generated<typeof plots>;
type Act = Generated<typeof act>;
type Noise = Generated<typeof noise>;

const person: Actor = { user: 'admin', agent: 'kubectl/v1.34.0', address: '10.1.0.1', pod: null };
const apiServer: Actor = { user: 'system:apiserver', agent: 'kube-apiserver/v1', address: '::1', pod: null };
const cleaner: Actor = { user: 'cleaner', agent: 'cleaner/v1', address: '10.1.0.2', pod: null };
/** The usual time between two requests that do not wait for a timer. */
const stepMs = 700;

function candidate(index: number): Actor & { readonly pod: string } {
  const user = 'system:serviceaccount:team:app';
  return { user, agent: 'manager/v1', address: `10.0.0.${index % 3}`, pod: `app-${index % 3}` };
}

export function storyOf(plot: Plot): Story {
  return new Stage(plot).play();
}

class Stage {
  readonly #plot: Plot;
  readonly #requests: Request[] = [];
  readonly #endings: TrueEnding[] = [];
  readonly #sharings: Story['sharings'][number][] = [];
  #nowMs = Date.parse('2026-03-01T03:00:00.123Z');
  #lease: Fields | null = null;
  #leader = 0;
  #renewedMs = 0;

  constructor(plot: Plot) {
    this.#plot = plot;
  }

  play(): Story {
    this.#take();
    for (const each of this.#plot.acts) {
      for (const before of each.renewals) this.#renew(before);
      if (each.fate === 'getsTwin') this.#share(each);
      else if (each.fate === 'pauses' || each.fate === 'freezes') this.#stall(each);
      else this.#handOver(each);
    }
    this.#settle();
    return { requests: this.#requests, endings: this.#endings, sharings: this.#sharings };
  }

  #handOver({ fate, meanwhile, podsAhead }: Act): void {
    const leader = candidate(this.#leader);
    const renewedMs = this.#renewedMs;
    this.#nowMs += stepMs;
    const wroteMs = fates[fate] === 'released' ? this.#nowMs : renewedMs;
    const shortened = { leaseDurationSeconds: 1, renewTime: this.#time };
    if (fate === 'empties') this.#write(leader, this.#plot.verb, { ...shortened, holderIdentity: '' });
    if (fate === 'shortens') this.#write(leader, this.#plot.verb, shortened);
    if (fate === 'deletes') this.#write(leader, 'delete', {});
    if (fate === 'isEmptiedByProgram') this.#write(cleaner, 'update', { holderIdentity: '' });
    if (fate === 'isEmptiedByPerson') this.#write(person, 'patch', { holderIdentity: '' });
    this.#wait(fate === 'crashes' ? this.#plot.durations.leaseMs + 2 * stepMs : 2 * stepMs, meanwhile);
    this.#leader += podsAhead;
    this.#end(fate, { pod: leader.pod, renewedMs, wroteMs });
    this.#take();
  }

  /** A renewal can be late only after the leader has shown its rhythm. */
  #stall({ fate, meanwhile }: Act): void {
    this.#settle();
    const renewedMs = this.#renewedMs;
    this.#wait(this.#plot.durations.leaseMs * (fate === 'pauses' ? 0.8 : 1.5), meanwhile);
    this.#end(fate, { pod: candidate(this.#leader).pod, renewedMs, wroteMs: renewedMs });
    this.#promise({});
  }

  /** A second pod renews under the leader's identity. Then one of them stops. */
  #share({ meanwhile, podsAhead }: Act): void {
    this.#settle();
    const first = this.#leader;
    const fromMs = this.#nowMs;
    for (let turn = 1; turn <= 8 + podsAhead; turn += 1) {
      this.#wait(this.#plot.durations.everyMs / 2, turn === 4 ? meanwhile : null);
      this.#leader = first + (turn % 2);
      this.#promise({});
    }
    this.#sharings.push({ fromMs, toMs: this.#nowMs });
    this.#settle();
  }

  #end(fate: Fate, lost: Pick<TrueEnding, 'pod' | 'renewedMs' | 'wroteMs'>): void {
    this.#endings.push({
      ...lost,
      how: fates[fate],
      nextPod: candidate(this.#leader).pod,
      atMs: this.#nowMs,
    });
  }

  #take(): void {
    this.#promise({
      holderIdentity: `${candidate(this.#leader).pod}_${this.#endings.length}`,
      leaseDurationSeconds: this.#plot.durations.leaseMs / 1_000,
      acquireTime: this.#time,
      leaseTransitions: (this.#lease?.leaseTransitions ?? -1) + 1,
      preferredHolder: '',
    });
    if (!this.#plot.renewsAtOnce) return;
    this.#nowMs += 20;
    this.#promise({});
  }

  #settle(): void {
    for (let count = 0; count < 4; count += 1) this.#renew(null);
  }

  #renew(before: Noise): void {
    this.#wait(this.#plot.durations.everyMs, before);
    this.#promise({});
  }

  #promise(changed: Fields): void {
    const verb = this.#lease === null ? 'create' : this.#plot.verb;
    this.#write(candidate(this.#leader), verb, { ...changed, renewTime: this.#time });
    this.#renewedMs = this.#nowMs;
  }

  #wait(ms: number, meanwhile: Noise): void {
    this.#nowMs += 0.6 * ms;
    if (this.#lease !== null) this.#disturb(meanwhile);
    this.#nowMs += 0.4 * ms;
  }

  #disturb(how: Noise): void {
    const standby = candidate(this.#leader + 2);
    const theft = { holderIdentity: `${standby.pod}_thief`, renewTime: this.#time };
    if (how === 'label') this.#write(person, 'patch', { label: String(this.#nowMs) });
    // The API server writes `preferredHolder` once for each handover.
    if (how === 'preferredHolder' && this.#lease?.preferredHolder === '')
      this.#write(apiServer, 'update', { preferredHolder: standby.pod });
    if (how === 'conflict') this.#write(standby, this.#plot.verb, theft, 409);
    if (how === 'forbidden') this.#write(standby, this.#plot.verb, theft, 403);
  }

  #write(by: Actor, verb: Request['verb'], changed: Fields, code: Request['code'] = 200): void {
    const before = this.#lease;
    const after = verb === 'delete' ? null : { ...this.#lease, ...changed };
    this.#requests.push({ atMs: this.#nowMs, by, verb, code, changed, before, after });
    if (code === 200) this.#lease = after;
  }

  get #time(): string {
    return new Date(this.#nowMs).toISOString().replace('Z', '000Z');
  }
}
