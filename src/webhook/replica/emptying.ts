/** Notices that another writer keeps emptying the webhook configuration, as a tool does that replaces objects with their manifests. Pure. */
import type { KubeObject, WebhookConfiguration } from '../../kube-client/objects.ts';
import type { FailureReason } from './tasks.ts';

/**
 * LIMIT: how often within `windowMs` the configuration must be emptied before that is reported. A person who replaces the manifests does
 * not do so this often, but a tool that syncs every three minutes does.
 */
const timesMin = 3;
const windowMs = 10 * 60_000;
/** LIMIT: twice the leader's longest wait before it fills in the configuration again. */
const lastsMsMin = 60_000;

const clause = 'another writer keeps emptying it';

export interface RepeatedEmptying extends FailureReason {
  /** If the configuration is not emptied again within this time, the writer has stopped. */
  readonly lastsMs: number;
}

export class EmptyingCounter {
  #before: WebhookConfiguration | null = null;
  #times: readonly number[] = [];
  #writer: string | undefined;

  /** Takes each state of the configuration. Returns a finding if it has just been emptied and that keeps happening, and otherwise null. */
  see(configuration: WebhookConfiguration | null, nowMs: number): RepeatedEmptying | null {
    const before = this.#before;
    this.#before = configuration;
    // A deletion is how an administrator turns lockwarden off.
    if (configuration === null || before === null) return null;
    const hadWebhooks = (before.webhooks ?? []).length > 0;
    const hasWebhooks = (configuration.webhooks ?? []).length > 0;
    if (!hadWebhooks || hasWebhooks) return null;
    const earlier = this.#recentTimes(nowMs);
    this.#times = [...earlier, nowMs].slice(-timesMin);
    const earlierWriter = earlier.length === 0 ? undefined : this.#writer;
    this.#writer = writerOf(before, configuration) ?? earlierWriter;
    if (this.#times.length < timesMin) return null;
    return {
      reason: this.#writer === undefined ? clause : `${clause}, with the field manager ${this.#writer}`,
      cause: 'Emptied',
      writer: this.#writer,
      lastsMs: Math.max(lastsMsMin, 1.5 * (nowMs - (earlier.at(-1) ?? nowMs))),
    };
  }

  /** Whether the next emptying would be reported, but without the name of its writer. */
  lacksName(nowMs: number): boolean {
    return this.#writer === undefined && this.#recentTimes(nowMs).length >= timesMin - 1;
  }

  #recentTimes(nowMs: number): readonly number[] {
    return this.#times.filter((at) => nowMs - at <= windowMs);
  }
}

/** The field manager whose entry came with a write. A write that only removes fields leaves none. */
function writerOf(before: KubeObject, after: KubeObject): string | undefined {
  const known = before.metadata?.managedFields ?? [];
  return after.metadata?.managedFields?.find(
    ({ manager, time }) =>
      manager !== 'lockwarden' && !known.some((each) => each.manager === manager && each.time === time),
  )?.manager;
}
