/**
 * Encrypts continue tokens, because a position among all records or locks would reveal how many others exist. A token is bound to its
 * query, and is invalid for any other.
 */
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';

const algorithm = 'aes-256-gcm';
const ivBytes = 12;
const tagBytes = 16;
/** LIMIT: the key of a lock is 63 + 253 + 9 characters; with IV and tag, in base64, it stays below 600. */
const tokenLengthMax = 700;

export class ContinueTokenCipher {
  /** INVARIANT: the key never leaves this process. Tokens from another replica or from before a restart would be stale anyway. */
  readonly #key = randomBytes(32);

  encrypt(scope: string, position: string): string {
    const iv = randomBytes(ivBytes);
    const cipher = createCipheriv(algorithm, this.#key, iv).setAAD(Buffer.from(scope));
    const text = Buffer.concat([cipher.update(position, 'utf8'), cipher.final()]);
    return Buffer.concat([iv, cipher.getAuthTag(), text]).toString('base64url');
  }

  /** Decrypts the position; null if the token is from another process or for another query. */
  decrypt(scope: string, token: string): string | null {
    if (token.length > tokenLengthMax) return null;
    const bytes = Buffer.from(token, 'base64url');
    if (bytes.length < ivBytes + tagBytes) return null;
    try {
      const decipher = createDecipheriv(algorithm, this.#key, bytes.subarray(0, ivBytes), {
        authTagLength: tagBytes,
      });
      decipher.setAAD(Buffer.from(scope)).setAuthTag(bytes.subarray(ivBytes, ivBytes + tagBytes));
      return decipher.update(bytes.subarray(ivBytes + tagBytes), undefined, 'utf8') + decipher.final('utf8');
    } catch {
      return null;
    }
  }
}
