/**
 * Tells the calls of API servers from those of anybody else who reaches the port, by a random key at the end of the path. The leader writes
 * it into the webhook configuration, from which every replica reads it (docs/development/decisions/0021-callers.md).
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { callKeyBytes, callKeyIn } from '../../core/names/call-path.ts';
import type { WebhookConfiguration } from '../../kube-client/objects.ts';
import { storedCallKeyOf } from '../registration/webhook-configuration.ts';
import { isWrittenWithoutKey } from './without-key.ts';

export class CallKey {
  /** The key that was last seen in the configuration. It outlasts a tool that erases the entries, but not the object itself. */
  #stored: string | null = null;
  /** The key that this replica writes as leader. It ignores the watch, or a late event would make it write an older key again. */
  #written: string | null = null;
  #configurationUid: string | undefined;
  #believesEverybody = false;

  /** The key in the configuration, as far as this replica knows. */
  get stored(): string | null {
    return this.#stored;
  }

  /** Takes the key from the stored configuration. A new object gets a new key, which is how an administrator replaces a leaked one. */
  see(configuration: WebhookConfiguration | null): void {
    const uid = configuration?.metadata?.uid;
    const isOtherObject = this.#configurationUid !== undefined && uid !== this.#configurationUid;
    if (isOtherObject) {
      this.#stored = null;
      this.#written = null;
    }
    this.#configurationUid = uid;
    this.#stored = storedCallKeyOf(configuration) ?? this.#stored;
    this.#believesEverybody = isWrittenWithoutKey(configuration);
  }

  /** Makes a new leader keep the key that is stored. */
  termBegan(): void {
    this.#written = null;
  }

  toWrite(): string {
    this.#written ??= this.#stored ?? randomBytes(callKeyBytes).toString('hex');
    return this.#written;
  }

  /** Whether a call to this path is taken for that of an API server. */
  isFromApiServer(path: string): boolean {
    return this.#believesEverybody || this.#isKnown(callKeyIn(path));
  }

  /** Whether the path has a key that this replica does not know. Either the caller has made it up, or the replica has missed it. */
  isUnknownIn(path: string): boolean {
    const given = callKeyIn(path);
    return given !== null && !this.#isKnown(given);
  }

  #isKnown(given: string | null): boolean {
    return isSameKey(given, this.#stored) || isSameKey(given, this.#written);
  }
}

/** Compares in constant time, so that the time of an answer says nothing of the key. */
function isSameKey(given: string | null, known: string | null): boolean {
  return given !== null && known !== null && timingSafeEqual(Buffer.from(given), Buffer.from(known));
}
