/** The demo must not claim what did not happen. A scripted cluster misbehaves here; test/integration/extras/demo/start.test.ts uses a real one. */
import { describe, expect, it, vi } from 'vitest';
import type { KubeClient, KubeRequest } from '../../../../src/kube-client/client.ts';
import { KubeError } from '../../../../src/kube-client/errors.ts';
import type { CandidateProcess } from '../../../../src/sandbox/candidate-process.ts';
import { DemoScenario } from '../../../../src/extras/demo/scenario.ts';

vi.mock('node:timers/promises', () => ({ setTimeout: () => Promise.resolve() }));

function rejection(reason: string): KubeError {
  return new KubeError('forbidden', `denied the request: a sentence; [lockwarden U0 ${reason}, defaults]`);
}

const ofStandIn = new KubeError(
  'forbidden',
  "ValidatingAdmissionPolicy 'lockwarden-switch' denied request: lockwarden is down; [lockwarden U15 PrematureTakeover, switch]",
);
const failedCall = new KubeError(
  'server-error',
  'failed calling webhook "not-expired.leases.lockwarden.dev": context deadline exceeded',
);
const reviewed = { enforcement: 'Deny', wouldBeHolder: 'rogue', dryRun: false };

/** A cluster in which the holder renews at every read. Tests override its public fields. */
class Cluster {
  theft: Error | null = rejection('PrematureTakeover');
  release: Error | null = rejection('ForeignRelease');
  recreation: Error | null = rejection('PrematureRecreation');
  /** Who takes over from the first leader, and how long after its last renewal. */
  successor = 'b';
  takeoverMs = 10_100;
  /** The same delay for the second leader, whose pod is reported to have ended. */
  failoverMs = 400;
  renews = true;
  /** How many thefts the stand-in rejects before it sleeps. */
  awakeFor = 0;
  /** How many thefts fail because lockwarden answers too late. */
  lateFor = 0;
  /** How many thefts meet a stall of the API server. */
  stalledFor = 0;
  stalls = 0;
  /** What `review` lists each time. The last list stays. */
  reviews = [[reviewed]];
  /** The error that candidate `b` reports. */
  error = '';
  signal = new AbortController().signal;
  readonly printed: string[] = [];
  #holder = 'a';
  #killed = '';
  #renewedMs = 0;
  #acquiredMs = 0;
  #probes = 0;

  async run(): Promise<void> {
    const request = (sent: KubeRequest) => Promise.resolve().then(() => ({ body: this.#answer(sent) }));
    const client = { request } as KubeClient;
    const print = (line: string) => this.printed.push(line);
    const clock = { wallMs: () => 0 };
    const review = () => Promise.resolve(this.reviews.length > 1 ? this.reviews.shift()! : this.reviews[0]!);
    const candidates = ['a', 'b', 'c', 'd'].map((identity) => this.#candidate(identity) as CandidateProcess);
    const scenario = new DemoScenario({
      admin: client,
      rogue: client,
      review,
      startCandidates: () => Promise.resolve(candidates),
      countStalls: () => this.stalls,
      clock,
      signal: this.signal,
      print,
    });
    await scenario.elect();
    await scenario.run();
    expect(this.#probes).toBe(2);
  }

  #candidate(identity: string): object {
    return {
      identity,
      events: identity === 'b' ? [{ error: this.error }] : [],
      kill: () => (this.#killed = identity),
      pause: () => (this.#holder = 'd'),
      resume: vi.fn(),
      untilFollowing: vi.fn(),
      untilRejected: () => 'the error of the fence',
    };
  }

  #answer({ method, path, body = {}, query }: KubeRequest): unknown {
    if (query !== undefined && ++this.#probes > 1) throw rejection('ForeignRelease');
    if (query === undefined && JSON.stringify(body).includes('"holderIdentity":""') && this.release !== null)
      throw this.release;
    if (path.includes('lockpolicies')) return { status: { conditions: [{ type: 'Ready', status: 'True' }] } };
    if (JSON.stringify(body).includes('rogue') && this.awakeFor-- > 0) throw ofStandIn;
    if (JSON.stringify(body).includes('rogue') && this.lateFor-- > 0) throw failedCall;
    if (JSON.stringify(body).includes('rogue') && this.stalledFor-- > 0) {
      this.stalls += 1;
      throw new KubeError('timeout', 'no answer');
    }
    const error = method === 'PATCH' ? this.theft : this.recreation;
    if (JSON.stringify(body).includes('rogue') && error !== null) throw error;
    return method === 'GET' ? this.#readLease() : {};
  }

  #readLease(): unknown {
    const spec = {
      holderIdentity: this.#holder,
      acquireTime: new Date(this.#acquiredMs).toISOString(),
      renewTime: new Date(this.#renewedMs).toISOString(),
    };
    if (this.#killed === this.#holder) {
      this.#acquiredMs = this.#renewedMs + (this.#holder === 'a' ? this.takeoverMs : this.failoverMs);
      this.#holder = this.#holder === 'a' ? this.successor : 'c';
    }
    if (this.renews) this.#renewedMs += 10;
    return { spec };
  }
}

describe('the demo scenario', () => {
  it('prints each step after it was observed', async () => {
    const cluster = new Cluster();
    await cluster.run();
    const text = cluster.printed.join('\n');
    expect(text.match(/^\d/gm)?.join('')).toBe('01234567');
    expect(text).toContain('4. b leads, 10.1 s after the last renewal');
    expect(text).toContain('and c leads 0.4 s after the last renewal');
    expect(text).toMatch(/c is frozen past its lease, and d leads.*\n +the error of the fence$/);
    expect(text).toMatch(/denied the request.*PrematureTakeover.*ForeignRelease.*PrematureRecreation/s);
  });

  it('waits for the stand-in to sleep, and for the log to be written', async () => {
    const cluster = Object.assign(new Cluster(), { awakeFor: 3, reviews: [[], [], [reviewed]] });
    await cluster.run();
    expect(cluster.printed.join('\n')).toMatch(/Rejected:\n +denied the request.*\n.*review` shows it/);
  });

  it('repeats a theft that lockwarden has answered too late', async () => {
    const cluster = Object.assign(new Cluster(), { lateFor: 3 });
    await cluster.run();
    expect(cluster.printed.join('\n')).toMatch(/Rejected:\n +denied the request/);
  });

  it('repeats a step that has met a stall, but not for ever', async () => {
    const cluster = Object.assign(new Cluster(), { stalledFor: 2 });
    await cluster.run();
    expect(
      cluster.printed
        .join('\n')
        .match(/^\d|stalled/gm)
        ?.join(''),
    ).toBe('01stalledstalled234567');
    await expect(Object.assign(new Cluster(), { stalledFor: Infinity }).run()).rejects.toThrow('no answer');
  });

  it.each<[string, RegExp, Partial<Cluster>]>([
    ['0.', /within 50 s: a candidate is elected/, { renews: false }],
    ['2.', /accepted a write .*PrematureTakeover/, { theft: null }],
    ['2.', /accepted a write .*PrematureTakeover/, { theft: null, stalledFor: 1 }],
    ['2.', /but failed with: by RBAC/, { theft: new KubeError('forbidden', 'by RBAC') }],
    ['2.', /the webhook, and not the stand-in, rejects/, { awakeFor: Infinity }],
    ['2.', /the webhook, and not the stand-in, rejects/, { lateFor: Infinity }],
    ['3.', /review` shows the rejected theft/, { reviews: [[]] }],
    ['3.', /review` shows the rejected theft/, { reviews: [[{ ...reviewed, dryRun: true }]] }],
    ['3.', /review` shows the rejected theft/, { reviews: [[{ ...reviewed, enforcement: 'Audit' }]] }],
    ['3.', /review` shows the rejected theft/, { reviews: [[{ ...reviewed, wouldBeHolder: 'b' }]] }],
    ['3.', /accepted a write .*ForeignRelease/, { release: null }],
    ['4.', /`b` took over 8.9 s/, { takeoverMs: 8_900 }],
    ['4.', /`x` has taken the lock/, { successor: 'x' }],
    ['4.', /`b` was rejected: webhook denied/, { error: 'webhook denied the request' }],
    ['4.', /`b` was rejected: .*lockwarden is down/, { error: ofStandIn.message }],
    ['5.', /`c` had to wait/, { failoverMs: 9_000 }],
    ['6.', /accepted a write .*PrematureRecreation/, { recreation: null }],
  ])('fails before step %s with %s', async (step, message, change) => {
    const cluster = Object.assign(new Cluster(), change);
    const running = cluster.run();
    await expect(running).rejects.toThrow(message);
    await expect(running).rejects.toMatchObject({ code: 'ScenarioFailed' });
    expect(cluster.printed.filter((line) => line.startsWith(step))).toEqual([]);
  });

  it('can be aborted', async () => {
    const cluster = Object.assign(new Cluster(), { signal: AbortSignal.abort() });
    await expect(cluster.run()).rejects.toThrow(/abort/);
    expect(cluster.printed).toEqual([]);
  });
});
