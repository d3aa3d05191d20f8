/** Reads and reloads `--client-ca-file`, the CAs that verify the webhook's callers. */
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { Loop } from '../../runtime/loop.ts';
import type { Logger, MonotonicClock, Sleep } from '../../runtime/ports.ts';
import { invalidFlagError, messageOf } from '../../runtime/errors.ts';

/** LIMIT: a kubelet takes about a minute to update a mounted file anyway. It swaps a symlink, which a file watch would miss. */
const pollMs = 2_000;

export class ClientCaFile {
  readonly #file: string;
  #pem: string;

  /** @throws LockwardenError `UsageInvalid`, so that a replica with a wrong client CA file never replaces a working one */
  constructor(file: string) {
    this.#file = file;
    try {
      this.#pem = certificatesIn(readFileSync(file, 'utf8'));
    } catch (error) {
      throw invalidFlagError('--client-ca-file', file, messageOf(error));
    }
  }

  /** The last valid content. INVARIANT: it is never empty, because Node would then trust all public CAs. */
  get pem(): string {
    return this.#pem;
  }

  /** Returns a loop that reads the file again, and calls `onChange` with new, valid content. The caller starts and stops it. */
  follow(onChange: (pem: string) => void, logger: Logger, sleep: Sleep): Loop {
    const file = this.#file;
    let lastFailure = '';
    return new Loop({
      check: async () => {
        const pem = certificatesIn(await readFile(file, 'utf8'));
        lastFailure = '';
        if (pem === this.#pem) return pollMs;
        onChange(pem);
        this.#pem = pem;
        logger.info({ file }, 'client CA changed');
        return pollMs;
      },
      onError: (error) => {
        const reason = messageOf(error);
        if (reason !== lastFailure) logger.warn({ file, reason }, 'client CA not read');
        lastFailure = reason;
      },
      retryMs: pollMs,
      sleep,
    });
  }
}

/**
 * LIMIT: each reason is logged once a minute, because anybody who reaches the port can cause it. OpenSSL has only some dozens of reasons.
 */
const repeatMs = 60_000;

/**
 * Returns a function that logs why a caller was not authenticated. A rejected API server may see only a closed connection, so the log must
 * say why.
 */
export function createAuthFailureLog(logger: Logger, clock: MonotonicClock): (reason: string) => void {
  const loggedAt = new Map<string, number>();
  return (reason) => {
    const now = clock.monotonicMs();
    if (now - (loggedAt.get(reason) ?? -Infinity) < repeatMs) return;
    loggedAt.set(reason, now);
    logger.warn({ reason }, 'caller not authenticated');
  };
}

/**
 * Returns the certificates in a PEM text, and throws if one is damaged or none is a root. Node silently skips a damaged certificate, so a
 * half-written file would lock out an API server.
 */
function certificatesIn(text: string): string {
  const begin = '-----BEGIN CERTIFICATE-----';
  const certificates = text
    .split(begin)
    .slice(1)
    .map((rest, index) => {
      try {
        return new X509Certificate(begin + rest);
      } catch (cause) {
        throw new Error(`its certificate number ${index + 1} is damaged`, { cause });
      }
    });
  // OpenSSL accepts only chains that end at a root.
  if (!certificates.some(({ subject, issuer }) => subject === issuer))
    throw new Error('it must contain the certificate of a root CA, in PEM');
  return certificates.map((each) => each.toString()).join('');
}
