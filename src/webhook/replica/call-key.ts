/**
 * Tells the calls of API servers from those of anybody else who reaches the port, by a random key at the end of the path. The leader writes
 * it into the webhook configuration, from which every replica reads it (docs/development/decisions/0021-callers.md).
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { callKeyBytes, callKeyIn } from '../../core/names/call-path.ts';
import type { WebhookConfiguration } from '../../kube-client/objects.ts';
import type { Caller } from '../judge/call.ts';
import { isKeyOfAnotherObject, storedCallKeyOf } from '../registration/call-key.ts';
import { canaryWebhookName } from '../registration/webhook-configuration.ts';

export class CallKey {
  /** The key that was last seen in the configuration. It outlasts a tool that erases the entries, but not the object itself. */
  #stored: string | null = null;
  /** The last configuration that had that key. */
  #source: WebhookConfiguration | null = null;

  /** The key in the configuration, as far as this replica knows. */
  get stored(): string | null {
    return this.#stored;
  }

  /** Whether the canary's entry lacks the key that the other entries have, as while a replica of 0.10.0 leads. */
  get isCanaryWithoutKey(): boolean {
    const canary = this.#source?.webhooks?.filter(({ name }) => name === canaryWebhookName) ?? [];
    return canary.length > 0 && storedCallKeyOf({ webhooks: canary }) === null;
  }

  /** Takes the key from the stored configuration. */
  see(configuration: WebhookConfiguration | null): void {
    const key = storedCallKeyOf(configuration);
    if (key === null && this.#isSource(configuration)) return;
    this.#stored = key;
    this.#source = key === null ? null : configuration;
  }

  /**
   * The key to write into this object, which the leader has just read. A new object gets a new key, even if it is a copy of the old one.
   * That is how an administrator replaces a leaked key.
   */
  toWriteInto(configuration: WebhookConfiguration | null): string {
    const source =
      storedCallKeyOf(configuration) === null && this.#isSource(configuration) ? this.#source : configuration;
    const kept = isKeyOfAnotherObject(source) ? null : storedCallKeyOf(source);
    return kept ?? randomBytes(callKeyBytes).toString('hex');
  }

  /** Which key the path has. The comparison takes constant time, so that the time of an answer says nothing of the key. */
  kindIn(path: string): Caller['key'] {
    const given = callKeyIn(path);
    if (given === null) return 'none';
    const isRight = this.#stored !== null && timingSafeEqual(Buffer.from(given), Buffer.from(this.#stored));
    return isRight ? 'right' : 'unknown';
  }

  #isSource(configuration: WebhookConfiguration | null): boolean {
    return configuration !== null && configuration.metadata?.uid === this.#source?.metadata?.uid;
  }
}
