/** The leader's task that keeps testing whether lockwarden's ServiceAccount is confined (`../confinement.ts`), for a metric and its alert. */
import type { LeaderTask } from '../../../election/leader-task.ts';
import type { Term } from '../../../election/term.ts';
import { messageOf } from '../../../runtime/errors.ts';
import { Loop } from '../../../runtime/loop.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';
import { checkConfinement, limitsLoadedWithinMs } from '../confinement.ts';

type Options = PickDependencies<'client' | 'logger' | 'sleep' | 'ownNamespace'>;

/**
 * LIMIT: each check is a rejected dry run, which shows in audit logs. With the check that confirms it, a loss of the limits is reported
 * within a minute.
 */
const gapMs = 45_000;

/**
 * Reports a finding or an error only if a second check confirms it. After an installation or an upgrade, each API server needs a moment to
 * load the limits and the roles.
 */
export class ConfinementChecker implements LeaderTask {
  /** Whether the account is unconfined. Null unless this replica leads, and the last check had a result that needs no confirmation. */
  isUnconfined: boolean | null = null;
  readonly #options: Options;
  /** Whether the last check with a result found the account unconfined. */
  #isSuspected = false;
  #errorsInRow = 0;

  constructor(options: Options) {
    this.#options = options;
  }

  async run({ signal }: Term): Promise<void> {
    const loop = new Loop({
      check: () => this.#check(signal),
      onError: (error) => this.#failed(error),
      retryMs: limitsLoadedWithinMs,
      sleep: this.#options.sleep,
    });
    await loop.run(signal);
    this.isUnconfined = null;
    this.#isSuspected = false;
    this.#errorsInRow = 0;
  }

  /** Checks once, and resolves to the pause before the next check. */
  async #check(signal: AbortSignal): Promise<number> {
    const { client, logger, ownNamespace } = this.#options;
    const { state, why } = await checkConfinement(client, ownNamespace, { signal });
    const isUnconfined = state === 'Unconfined';
    const needsConfirmation = isUnconfined && !this.#isSuspected;
    this.#isSuspected = isUnconfined;
    this.#errorsInRow = 0;
    if (needsConfirmation) {
      this.isUnconfined = null;
      return limitsLoadedWithinMs;
    }
    if (isUnconfined && !this.isUnconfined) logger.warn({ reason: why }, 'account not confined');
    this.isUnconfined = isUnconfined;
    return gapMs;
  }

  #failed(error: unknown): void {
    this.isUnconfined = null;
    this.#errorsInRow += 1;
    if (this.#errorsInRow === 2)
      this.#options.logger.warn({ reason: messageOf(error) }, 'confinement not checked');
  }
}
