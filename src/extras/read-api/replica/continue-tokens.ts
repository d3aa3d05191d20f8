/**
 * Encrypts the continue tokens of paginated lists. A readable position in the list of all rejections or locks would reveal how many exist
 * in other namespaces. A token is valid only for the query that produced it.
 */
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';

const algorithm = 'aes-256-gcm';
const ivBytes = 12;
const tagBytes = 16;
/**
 * LIMIT: a token holds a lock's namespace, name and kind (63 + 253 + 9 characters). With the IV and the tag, in base64, that stays below
 * 600.
 */
const tokenLengthMax = 700;

export class ContinueTokenCipher {
  /** INVARIANT: the key never leaves this process. Continue tokens from another replica or an earlier start are stale anyway. */
  readonly #key = randomBytes(32);

  encrypt(scope: string, position: string): string {
    const iv = randomBytes(ivBytes);
    const cipher = createCipheriv(algorithm, this.#key, iv).setAAD(Buffer.from(scope));
    const text = Buffer.concat([cipher.update(position, 'utf8'), cipher.final()]);
    return Buffer.concat([iv, cipher.getAuthTag(), text]).toString('base64url');
  }

  /** Returns the position in the list. Null if the token is from another process, or for another query. */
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
