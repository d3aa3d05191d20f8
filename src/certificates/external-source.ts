/**
 * Reads a leaf that an external issuer such as cert-manager provides, from a Secret or a folder. The issuer may replace the leaf and its CA
 * in one write. Replicas then keep serving the old leaf until API servers have had time to load the new CA.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { Loop } from '../runtime/loop.ts';
import type { Logger } from '../runtime/ports.ts';
import { messageOf, systemErrorCodeOf } from '../runtime/errors.ts';
import { certificateFileNames, parseExternalCertificate, type CertificateFiles } from './read-external.ts';
import { observeSecret, type SecretWatchOptions } from './secret-store.ts';
import { unusableOffer, type CertificateOffer, type LeafSource } from './source.ts';

/**
 * LIMIT: reading the folder takes a millisecond, and a kubelet takes a minute or two to update a mounted Secret anyway. It is polled
 * because the kubelet swaps a parent symlink, which file systems report in different ways.
 */
const pollMs = 2_000;

interface Reporting {
  readonly logger: Logger;
  /** Called once for each new problem that makes the certificate unusable. */
  readonly onRejected?: () => void;
}

/**
 * Creates a source that reads the leaf from a Secret. It watches the Secret, because a mounted one would show changes up to two minutes
 * later.
 */
export function secretSource(name: string, options: SecretWatchOptions & Reporting): LeafSource {
  const secret = observeSecret(name, options);
  return externalSource(secret, options, (facts) => {
    if (!secret.known) return null;
    if (secret.object === null) return unusableOffer('the Secret does not exist');
    const files: CertificateFiles = {};
    for (const key of certificateFileNames) {
      const value = secret.object.data?.[key] ?? '';
      // cert-manager leaves a value empty if its issuer does not provide that part.
      if (value !== '') files[key] = Buffer.from(value, 'base64');
    }
    return parseExternalCertificate(files, facts);
  });
}

/** Creates a source that polls a folder for `tls.crt`, `tls.key` and `ca.crt`. */
export function folderSource(
  path: string,
  options: Pick<SecretWatchOptions, 'onChange' | 'sleep'> & Reporting,
): LeafSource {
  const { onChange, sleep, logger } = options;
  let files: CertificateFiles | null = null;
  let lastFailure = '';
  const loop = new Loop({
    check: async () => {
      const before = files;
      files = await readFolder(path);
      lastFailure = '';
      if (!isDeepStrictEqual(files, before)) onChange();
      return pollMs;
    },
    onError: (error) => {
      const reason = messageOf(error);
      if (reason !== lastFailure) logger.warn({ folder: path, reason }, 'certificate files not read');
      lastFailure = reason;
    },
    retryMs: pollMs,
    sleep,
  });
  return externalSource(loop, options, (facts) => {
    if (lastFailure !== '') return unusableOffer(`it cannot be read: ${lastFailure}`);
    return files === null ? null : parseExternalCertificate(files, facts);
  });
}

async function readFolder(path: string): Promise<CertificateFiles> {
  const files: CertificateFiles = {};
  const reads = certificateFileNames.map(async (name) => {
    try {
      files[name] = await readFile(join(path, name));
    } catch (error) {
      if (systemErrorCodeOf(error) !== 'ENOENT') throw error;
    }
  });
  await Promise.all(reads);
  return files;
}

/** Creates a source from `read`. While the files are invalid, it returns the last valid leaf and CAs, and logs each problem once. */
function externalSource(
  watch: Pick<LeafSource, 'start' | 'stop'>,
  { logger, onRejected }: Reporting,
  read: LeafSource['read'],
): LeafSource {
  let lastProblem: string | undefined;
  let lastGood: CertificateOffer | null = null;
  return {
    start: () => watch.start(),
    stop: () => watch.stop(),
    read: (facts) => {
      const offer = read(facts);
      const reason = offer?.problem;
      if (reason !== undefined && reason !== lastProblem) {
        logger.warn({ reason }, 'certificate that was brought cannot be used');
        onRejected?.();
      }
      lastProblem = reason;
      if (reason === undefined) {
        lastGood = offer;
        return offer;
      }
      return { ...(lastGood ?? unusableOffer(reason)), problem: reason };
    },
  };
}
