/** Programs that elect their leader with `lockwarden/election`, and ask `term.guard()` before each piece of work. */
import { withThrottleRetry } from '../../src/kube-client/client.ts';
import { Elector, leaseLock } from '../../src/election/elector.ts';
import { NotLeading, type ElectedTerm } from '../../src/election/term.ts';
import type { Cluster } from './cluster.ts';
import { podUser } from './pod.ts';
import { Process, type Machine } from './process.ts';
import { ownNamespace } from './replica.ts';

/** lockwarden does not check its own namespace, so it cannot hide a mistake of the library by rejecting it. */
export const programLock = { namespace: ownNamespace, name: 'program' };
const workEveryMs = 100;
const restartMs = 1_000;

export class Program {
  readonly identity: string;
  readonly process: Process;
  /** When its wall clock last jumped. */
  jumpedAt = -Infinity;
  leads = false;
  readonly #cluster: Cluster;
  readonly #machine: Machine = { aheadMs: 0 };
  readonly #stopping = new AbortController();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.identity = `program-${cluster.random.text(5, 'bcdfghjklmnpqrstvwxz')}`;
    this.process = new Process(cluster.scheduler, this.identity, this.#machine);
    void this.#run();
  }

  /** SIGTERM. */
  stop(): void {
    this.process.receive(1, () => this.#stopping.abort());
  }

  jumpClock(ms: number): void {
    this.#machine.aheadMs += ms;
    this.jumpedAt = this.#cluster.scheduler.now;
  }

  async #run(): Promise<void> {
    const { identity, process } = this;
    const { network, random, invariants, scheduler, programs } = this.#cluster;
    const userInfo = podUser(ownNamespace, 'program', { name: identity, uid: random.uuid() });
    const actor = { role: 'candidate', identity, process, userInfo, manager: 'program' };
    const ignore = (): void => undefined;
    const elector = new Elector({
      lock: leaseLock({
        ...programLock,
        identity,
        api: withThrottleRetry(network.clientFor(actor), process),
      }),
      onStartedLeading: (term) => this.#work(term),
      onStoppedLeading: ignore,
      clock: process.clock,
      sleep: process.sleep,
      log: { info: ignore, warn: ignore, error: ignore },
    });
    invariants.library.ended(this, await elector.run(this.#stopping.signal));
    process.end();
    scheduler.after(restartMs, () => (programs[programs.indexOf(this)] = new Program(this.#cluster)));
  }

  async #work(term: ElectedTerm): Promise<void> {
    const {
      invariants: { library },
      random,
    } = this.#cluster;
    this.leads = true;
    library.began(this, term.token);
    while (!term.signal.aborted) {
      const needMs = random.pick([0, 0, 5_000, 11_000]);
      if (mayWork(term, needMs)) library.worked(this, needMs, term.remainingMs());
      else if (needMs === 0) library.heldBack(this);
      await this.process.sleep(workEveryMs, term.signal);
    }
    this.leads = false;
  }
}

function mayWork(term: ElectedTerm, needMs: number): boolean {
  try {
    term.guard(needMs);
    return true;
  } catch (error) {
    if (error instanceof NotLeading) return false;
    throw error;
  }
}
