/** Takes part in the replicas' own election. Losing it only stops the leader's tasks: followers answer admission requests too. */
import { randomUUID } from 'node:crypto';
import { Backoff } from '../../runtime/backoff.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { SingleObjectWatch } from '../../kube-client/single-object-watch.ts';
import type { Lease } from '../../kube-client/objects.ts';
import { leases } from '../../kube-client/resources.ts';
import { Elector, leaseLock, type Term } from '../../election/elector.ts';
import type { LeaderTask } from '../../election/leader-task.ts';
import { withWatchedReads } from '../../election/watched-lock.ts';
import { ownElectionLeaseName } from './names.ts';
import type { CommonDependencyKeys, KubernetesEventSink, PickDependencies } from './context.ts';
import type { ElectionTiming } from '../../election/timing.ts';

/** LIMIT: client-go's default retry period, so a replica rejoins without extra delay. */
const rejoinMs = 2_000;

interface Options extends PickDependencies<
  CommonDependencyKeys | 'isStandalone' | 'metrics' | 'readiness',
  'election' | 'namespace' | 'replicaName'
> {
  /** A separate client, so that other traffic cannot starve renewals. It is closed at the end. */
  readonly electionClient: KubeClient;
  readonly events: KubernetesEventSink;
}

export class Leadership {
  readonly #options: Options;
  readonly #resigning = new AbortController();
  #tasks: readonly LeaderTask[] = [];
  #elector: Elector | null = null;
  #running = Promise.resolve();

  constructor(options: Options) {
    this.#options = options;
  }

  get leads(): boolean {
    return this.#elector?.isLeader ?? this.#options.isStandalone;
  }

  /** Runs `tasks` whenever this replica leads. A process without an election leads from the start. */
  start(tasks: readonly LeaderTask[]): void {
    const { election } = this.#options.config;
    const { signal } = this.#resigning;
    this.#tasks = tasks;
    this.#running = election === null ? this.#lead(standaloneTerm(signal)) : this.#campaign(election, signal);
  }

  wakeTasks(): void {
    for (const task of this.#tasks) task.wake?.();
  }

  /** Stops the tasks and releases the Lease, so that another replica can take over at once. */
  resign(): Promise<void> {
    this.#resigning.abort();
    return this.#running;
  }

  async #lead(term: Term): Promise<void> {
    await Promise.all(this.#tasks.map((task) => task.run(term)));
  }

  async #campaign(election: ElectionTiming, signal: AbortSignal): Promise<void> {
    const { config, logger, sleep } = this.#options;
    const identity = `${config.replicaName}_${randomUUID()}`;
    const backoff = new Backoff({ baseMs: rejoinMs });
    const place = { ...leases, namespace: config.namespace, name: ownElectionLeaseName };
    const observed = new SingleObjectWatch(place, {
      ...this.#options,
      what: `lease/${ownElectionLeaseName}`,
      onChange: () => undefined,
    });
    observed.start();
    while (!signal.aborted) {
      try {
        this.#elector = this.#createElector(election, identity, observed);
        // A replica whose leader tasks keep failing waits longer each time, so that another gets the Lease.
        const end = await this.#elector.run(signal);
        if (end === 'lost') backoff.reset();
      } catch (error) {
        logger.error({ err: error }, 'election failed');
      }
      await sleep(backoff.nextMs(), signal);
    }
    this.#options.electionClient.close();
    await observed.stop();
  }

  #createElector(election: ElectionTiming, identity: string, observed: SingleObjectWatch<Lease>): Elector {
    const { config, metrics, readiness, clock, sleep, logger, events, electionClient: api } = this.#options;
    const lease = { namespace: config.namespace, name: ownElectionLeaseName };
    const forgetLeader = (): void =>
      readiness.setDetail('election', { fine: false, why: 'the leader is not known' });
    return new Elector({
      ...election,
      lock: withWatchedReads(leaseLock({ ...lease, api, identity }), () => observed.object),
      onStartedLeading: (term) => {
        // `onStoppedLeading` would be too late: it waits for the leader's tasks, whose requests may hang for longer than the lease.
        term.signal.addEventListener('abort', forgetLeader);
        readiness.setDetail('election', { fine: true, why: 'this replica leads' });
        return this.#lead(term);
      },
      onStoppedLeading: forgetLeader,
      onNewLeader: (leader) => {
        // The Lease may still name this replica after it has stopped leading.
        if (leader !== identity)
          readiness.setDetail('election', { fine: leader !== null, why: `${leader ?? 'nobody'} leads` });
      },
      onError: (error) => logger.error({ err: error }, 'election callback failed'),
      metrics: {
        leaderOn: (name) => metrics.election.leader.set({ name }, 1),
        leaderOff: (name) => metrics.election.leader.set({ name }, 0),
        slowpathExercised: (name) => metrics.election.slowpath.inc({ name }),
      },
      recordEvent: ({ type, reason, message, regarding: { apiVersion, kind, uid } }) => {
        const regarding = { apiVersion, kind, ...lease, uid };
        events.record({ regarding, type, reason, action: 'Elect', note: message });
      },
      clock,
      sleep,
      log: logger,
    });
  }
}

function standaloneTerm(signal: AbortSignal): Term {
  return {
    signal,
    fence: 0,
    token: '0',
    guard: () => signal.throwIfAborted(),
    remainingMs: () => (signal.aborted ? 0 : Infinity),
  };
}
