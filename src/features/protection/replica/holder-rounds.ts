/**
 * Finds out, on the leading replica, which holders' pods are gone. No write to the lock shows that, but a mutex may then be freed by others.
 * It reads one pod at a time, because a watch of all pods would cost too much.
 */
import { processLookupFor } from '../../../core/lookup.ts';
import type { ProcessLookup } from '../../../core/facts.ts';
import { describeLock, type LockRef } from '../../../core/lock.ts';
import { hasStopped } from '../../../core/holder/leading.ts';
import { holderProcessStateOf, type HolderProcessState } from '../../../core/holder/process.ts';
import type { LeaderTask } from '../../../election/leader-task.ts';
import type { Term } from '../../../election/term.ts';
import { HolderProcessChecker } from '../../../kube-client/holder-processes.ts';
import { readPodByName, podProcessesOf } from '../../../kube-client/pod-reports.ts';
import { messageOf } from '../../../runtime/errors.ts';
import { Loop } from '../../../runtime/loop.ts';
import { TimeSlicer } from '../../../runtime/pacer.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';
import { isTheftTargetHeld } from '../thefts.ts';

type Options = PickDependencies<'client' | 'clock' | 'logger' | 'memories' | 'sleep'>;

/** The pause before each round, in which the pods of all holders are read. */
const roundPauseMs = 60_000;
/** LIMIT: the pause after each pod. However many locks there are, rounds read 0.2 pods a second at most. */
const podPauseMs = 5_000;

export class HolderRounds implements LeaderTask {
  readonly #options: Options;
  /** By lock, the holders that may still work although their pod is gone, or their container has ended. */
  readonly #missing = new Map<string, { readonly holder: string; readonly process: HolderProcessState }>();

  constructor(options: Options) {
    this.#options = options;
  }

  /** What the last round found out about the holder's process. `running` unless it found that same holder missing. */
  processOf(lock: LockRef): HolderProcessState {
    const found = this.#missing.get(describeLock(lock));
    return found !== undefined && found.holder === this.#holderKeyOf(lock) ? found.process : 'running';
  }

  async run({ signal }: Term): Promise<void> {
    const { logger, sleep } = this.#options;
    const onError = (error: unknown): void => logger.error({ err: error }, 'holder not looked up');
    await new Loop({ check: () => this.#round(signal), onError, sleep }).run(signal);
    this.#missing.clear();
  }

  async #round(signal: AbortSignal): Promise<number> {
    const { memories, logger, sleep } = this.#options;
    await sleep(roundPauseMs, signal);
    const held = new Map<string, LockRef>();
    await new TimeSlicer(this.#options, signal).forEach(memories.locks(), (lock) => {
      if (this.#lookupFor(lock) !== null) held.set(describeLock(lock), lock);
    });
    for (const key of this.#missing.keys()) if (!held.has(key)) this.#missing.delete(key);
    for (const [key, lock] of held) {
      const lookup = this.#lookupFor(lock);
      const holder = this.#holderKeyOf(lock);
      if (lookup === null || signal.aborted) continue;
      try {
        const process = await this.#lookUp(lookup, signal);
        if (process === 'running' || hasStopped(process)) this.#missing.delete(key);
        else this.#missing.set(key, { holder, process });
      } catch (error) {
        logger.debug({ reason: messageOf(error) }, 'holder not looked up');
      }
      await sleep(podPauseMs, signal);
    }
    return 0;
  }

  #holderKeyOf(lock: LockRef): string {
    const { memories } = this.#options;
    return `${memories.holderPod(lock)?.uid} ${memories.memoryOf(lock).stored?.holder}`;
  }

  /** What to look up about the holder's process. Null unless the lease is live, and the holder's pod is known. */
  #lookupFor(lock: LockRef): ProcessLookup | null {
    const { memories, clock } = this.#options;
    const memory = memories.memoryOf(lock);
    const isHeld = isTheftTargetHeld({ lock, memory, now: memories.serverTimeAt(clock.monotonicMs()) });
    return isHeld ? processLookupFor(memories.holderPod(lock), memory.stored?.state ?? null) : null;
  }

  /**
   * Looks up the state of the holder's process. The checker cannot tell a failed read from a missing pod, so the pod is read first.
   * @throws KubeError
   */
  async #lookUp(lookup: ProcessLookup, signal: AbortSignal): Promise<HolderProcessState> {
    const { client, sleep } = this.#options;
    const found = podProcessesOf(await readPodByName(client, lookup.pod, signal));
    const report =
      found?.uid === lookup.pod.uid
        ? found
        : await new HolderProcessChecker(client, undefined, sleep).report(lookup);
    return holderProcessStateOf(report, lookup.holderTerm);
  }
}
