import { createInterface } from 'node:readline';
import { Subprocess } from '../subprocess.ts';

/** One line of the candidate's output. `at` is RFC 3339 with nanoseconds, by the candidate's clock. */
export interface CandidateOutputEvent {
  readonly event: 'started' | 'started-leading' | 'stopped-leading' | 'new-leader' | 'number' | 'error';
  readonly at: string;
  readonly identity: string;
  readonly leader?: string;
  readonly message?: string;
  readonly error?: string;
  /** The number that the leader has handed out. */
  readonly number?: number;
}

/** Durations are in milliseconds, but client-go records only whole seconds. */
export interface CandidateProcessOptions {
  /** Path of the program. */
  readonly binary: string;
  /** The program's arguments before the flags. */
  readonly command?: readonly string[];
  readonly kubeconfig: string;
  readonly namespace: string;
  /** Name of the Lease. */
  readonly name: string;
  readonly identity: string;
  /** Default: 3 s, with a renew deadline of 2 s and a retry period of 250 ms. */
  readonly leaseDurationMs?: number;
  readonly renewDeadlineMs?: number;
  readonly retryPeriodMs?: number;
  /** Default: false, as in client-go. */
  readonly releaseOnCancel?: boolean;
  /** Simulates a bug that lockwarden should reject: treats every lease as this long, whatever its holder wrote. Whole seconds. */
  readonly impatienceMs?: number;
  /** The ConfigMap in which the leader keeps the last number that it has handed out. */
  readonly numbers?: string;
}

/** LIMIT: the wait for an event is several times the longest lease duration in the demo and the tests. */
const eventTimeoutMs = 30_000;

/**
 * A candidate of a leader election: the demo's (candidate.ts), or client-go's (test/programs/client-go/elector). It exits with 0 if it is
 * stopped, and with 1 if it loses the lock.
 */
export class CandidateProcess extends Subprocess {
  readonly identity: string;
  /** All events so far. */
  readonly events: CandidateOutputEvent[] = [];
  readonly #lines = createInterface({ input: this.child.stdout });

  constructor(options: CandidateProcessOptions) {
    super(options.binary, [...(options.command ?? []), ...flagsOf(options)]);
    this.identity = options.identity;
    this.#lines.on('line', (line) => this.events.push(JSON.parse(line) as CandidateOutputEvent));
  }

  /** Resolves to the first past or future event of this kind that matches. Rejects after 30 s, or if the process ends. */
  until(
    kind: CandidateOutputEvent['event'],
    matches: (event: CandidateOutputEvent) => boolean = () => true,
  ): Promise<CandidateOutputEvent> {
    const { promise, resolve, reject } = Promise.withResolvers<CandidateOutputEvent>();
    const check = (): void => {
      const found = this.events.find((each) => each.event === kind && matches(each));
      if (found !== undefined) resolve(found);
    };
    const fail = (problem: string): void =>
      reject(new Error(`${this.identity} ${problem}; its last lines:\n${this.lastLines}`));
    const timeout = setTimeout(
      fail,
      eventTimeoutMs,
      `did not report \`${kind}\` within ${eventTimeoutMs} ms`,
    );
    void this.untilEnd().then(() => fail(`ended without \`${kind}\``));
    this.#lines.on('line', check);
    check();
    return promise.finally(() => {
      clearTimeout(timeout);
      this.#lines.off('line', check);
    });
  }

  /** Resolves once the candidate reports `leader` as the leader. */
  untilFollowing(leader: string): Promise<CandidateOutputEvent> {
    return this.until('new-leader', (event) => event.leader === leader);
  }

  /** Resolves to the API server's error once a fence rejects one of the candidate's writes. The first `skipped` events do not count. */
  async untilRejected(skipped = 0): Promise<string> {
    const isRejection = (event: CandidateOutputEvent): boolean =>
      event.error?.includes('NotTheHolder') === true && this.events.indexOf(event) >= skipped;
    return (await this.until('error', isRejection)).error ?? '';
  }
}

function flagsOf(options: CandidateProcessOptions): string[] {
  const { impatienceMs, numbers } = options;
  return [
    `--kubeconfig=${options.kubeconfig}`,
    `--namespace=${options.namespace}`,
    `--name=${options.name}`,
    `--identity=${options.identity}`,
    `--lease-duration=${options.leaseDurationMs ?? 3_000}ms`,
    `--renew-deadline=${options.renewDeadlineMs ?? 2_000}ms`,
    `--retry-period=${options.retryPeriodMs ?? 250}ms`,
    `--release-on-cancel=${options.releaseOnCancel ?? false}`,
    ...(impatienceMs === undefined ? [] : [`--impatience=${impatienceMs}ms`]),
    ...(numbers === undefined ? [] : [`--numbers=${numbers}`]),
  ];
}
