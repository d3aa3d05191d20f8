/** Starts a candidate of an election as a child process, and reads the events that it prints. The demo and the tests use it. */
import { createInterface } from 'node:readline';
import { Subprocess } from './subprocess.ts';

/** One JSON line that a candidate prints. `at` is in RFC 3339, by its own clock. */
export interface CandidateEvent {
  readonly event: 'started' | 'started-leading' | 'stopped-leading' | 'new-leader' | 'number' | 'error';
  readonly at: string;
  readonly identity: string;
  readonly leader?: string;
  readonly message?: string;
  readonly error?: string;
  /** The counter's new value, if `event` is `number`. */
  readonly number?: number;
}

/** How to start a candidate. A Lease stores its duration as whole seconds. */
export interface CandidateOptions {
  readonly binary: string;
  /** Arguments before the election flags, such as a script and a subcommand. */
  readonly command?: readonly string[];
  readonly kubeconfig: string;
  readonly namespace: string;
  readonly name: string;
  readonly identity: string;
  readonly leaseDurationMs?: number;
  readonly renewDeadlineMs?: number;
  readonly retryPeriodMs?: number;
  /** Like client-go's `ReleaseOnCancel`. */
  readonly releaseOnCancel?: boolean;
  /** The ConfigMap in which the candidate increments a counter while it leads. */
  readonly numbers?: string;
}

/** LIMIT: the timeout for a candidate's event, which is several times the longest lease in the demo. */
const eventTimeoutMs = 60_000;

/** Runs candidate.ts, or test/programs/client-go/elector. The process exits with 0 if it is stopped, and with 1 if it loses the lock. */
export class CandidateProcess extends Subprocess {
  readonly identity: string;
  /** The events that it has printed, oldest first. */
  readonly events: CandidateEvent[] = [];
  readonly #lines = createInterface({ input: this.child.stdout });

  constructor(options: CandidateOptions) {
    super(options.binary, [...(options.command ?? []), ...flagsOf(options)]);
    this.identity = options.identity;
    this.#lines.on('line', (line) => this.events.push(JSON.parse(line) as CandidateEvent));
  }

  /** Resolves to the first matching event, past or future. Rejects after a timeout, or if the process exits. */
  until(
    kind: CandidateEvent['event'],
    matches: (event: CandidateEvent) => boolean = () => true,
  ): Promise<CandidateEvent> {
    const { promise, resolve, reject } = Promise.withResolvers<CandidateEvent>();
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

  /** Resolves once the candidate has seen that `leader` leads. */
  untilFollowing(leader: string): Promise<CandidateEvent> {
    return this.until('new-leader', (event) => event.leader === leader);
  }

  /** Resolves to the error once a fence rejects a write. Ignores the first `skipped` events. */
  async untilRejected(skipped = 0): Promise<string> {
    const isRejection = (event: CandidateEvent): boolean =>
      event.error?.includes('NotTheHolder') === true && this.events.indexOf(event) >= skipped;
    return (await this.until('error', isRejection)).error ?? '';
  }
}

function flagsOf(options: CandidateOptions): string[] {
  const { numbers } = options;
  return [
    `--kubeconfig=${options.kubeconfig}`,
    `--namespace=${options.namespace}`,
    `--name=${options.name}`,
    `--identity=${options.identity}`,
    `--lease-duration=${options.leaseDurationMs ?? 3_000}ms`,
    `--renew-deadline=${options.renewDeadlineMs ?? 2_000}ms`,
    `--retry-period=${options.retryPeriodMs ?? 250}ms`,
    `--release-on-cancel=${options.releaseOnCancel ?? false}`,
    ...(numbers === undefined ? [] : [`--numbers=${numbers}`]),
  ];
}
