/** Reads and reloads the file given by `--client-ca-file`, which holds the CAs that verify the webhook's callers. */
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { Loop } from '../../runtime/loop.ts';
import type { Logger, MonotonicClock, Sleep } from '../../runtime/ports.ts';
import { messageOf, usageError } from '../../runtime/errors.ts';

/**
 * LIMIT: the client CA file is polled this often. A kubelet takes about a minute to update a mounted file anyway, and does so by swapping a
 * symlink, which a file watch would miss.
 */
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
      throw usageError(`--client-ca-file does not take \`${file}\`: ${messageOf(error)}`);
    }
  }

  /** The last valid content of the client CA file. INVARIANT: it is never empty, because Node would then trust all public CAs. */
  get pem(): string {
    return this.#pem;
  }

  /** Returns a loop that calls `onChange` whenever the client CA file has new, valid content. The caller starts and stops it. */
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
 * LIMIT: each reason for rejecting a client certificate is logged at most once a minute, because anybody who reaches the port can cause
 * that warning. OpenSSL has only some dozens of reasons.
 */
const repeatMs = 60_000;

/**
 * Creates a rate-limited function that logs why a caller's client certificate was not accepted. The log is needed because a rejected API
 * server may see only a closed connection.
 */
export function createClientAuthFailureLogger(
  logger: Logger,
  clock: MonotonicClock,
): (reason: string) => void {
  const loggedAt = new Map<string, number>();
  return (reason) => {
    const now = clock.monotonicMs();
    if (now - (loggedAt.get(reason) ?? -Infinity) < repeatMs) return;
    loggedAt.set(reason, now);
    logger.warn({ reason }, 'caller not authenticated');
  };
}

/**
 * Parses and validates the CAs in a PEM file. Node silently skips a damaged certificate, so a file that is half written would lock out an
 * API server.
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
  // The client CA file must contain a self-signed root CA, because OpenSSL accepts only certificate chains that end at a root.
  if (!certificates.some(({ subject, issuer }) => subject === issuer))
    throw new Error('it must contain the certificate of a root CA, in PEM');
  return certificates.map((each) => each.toString()).join('');
}
