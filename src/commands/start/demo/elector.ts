import { createInterface } from 'node:readline';
import { Subprocess } from '../sandbox/subprocess.ts';

/** One JSON line that a candidate process prints about its election. `at` is an RFC 3339 time by the candidate's own clock. */
export interface CandidateOutputEvent {
  readonly event: 'started' | 'started-leading' | 'stopped-leading' | 'new-leader' | 'number' | 'error';
  readonly at: string;
  readonly identity: string;
  readonly leader?: string;
  readonly message?: string;
  readonly error?: string;
  /** The counter value that the demo's leader has just written to its ConfigMap. Set only if `event` is `number`. */
  readonly number?: number;
}

/** The options of a candidate process. Durations are in milliseconds, but a Lease stores whole seconds. */
export interface CandidateProcessOptions {
  readonly binary: string;
  /** Arguments for the candidate's executable that come before the election flags, such as a script and a subcommand. */
  readonly command?: readonly string[];
  readonly kubeconfig: string;
  readonly namespace: string;
  /** The name of the Lease that the candidate competes for. */
  readonly name: string;
  readonly identity: string;
  /** The candidate's lease duration. Default: 3 s, with a renew deadline of 2 s and a retry period of 250 ms. */
  readonly leaseDurationMs?: number;
  readonly renewDeadlineMs?: number;
  readonly retryPeriodMs?: number;
  /** Whether the candidate releases the Lease when it is stopped, like client-go's `ReleaseOnCancel`. Default: false. */
  readonly releaseOnCancel?: boolean;
  /**
   * Makes the client-go test candidate simulate a bug that lockwarden should reject: it treats every lease as only this long, whatever
   * duration the holder wrote. Must be whole seconds.
   */
  readonly impatienceMs?: number;
  /** The name of the ConfigMap in which the candidate increments a counter while it leads. */
  readonly numbers?: string;
}

/**
 * LIMIT: the longest wait for a candidate process to print an election event. It is several times the longest lease duration in the demo
 * and the tests.
 */
const eventTimeoutMs = 60_000;

/**
 * A child process that takes part in a leader election: the demo's candidate (candidate.ts), or a client-go program
 * (test/programs/client-go/elector). The process exits with 0 if it is stopped, and with 1 if it loses the lock.
 */
export class CandidateProcess extends Subprocess {
  readonly identity: string;
  /** All election events that the candidate process has printed so far, oldest first. */
  readonly events: CandidateOutputEvent[] = [];
  readonly #lines = createInterface({ input: this.child.stdout });

  constructor(options: CandidateProcessOptions) {
    super(options.binary, [...(options.command ?? []), ...flagsOf(options)]);
    this.identity = options.identity;
    this.#lines.on('line', (line) => this.events.push(JSON.parse(line) as CandidateOutputEvent));
  }

  /** Resolves to the candidate's first matching event, past or future. Rejects after a timeout, or if the process exits. */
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

  /** Resolves once the candidate reports that `leader` has become the leader. */
  untilFollowing(leader: string): Promise<CandidateOutputEvent> {
    return this.until('new-leader', (event) => event.leader === leader);
  }

  /**
   * Resolves to the API server's error once a fence rejects a write of the candidate. Ignores the first `skipped` events that the candidate
   * process has printed.
   */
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
