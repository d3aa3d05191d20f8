/** Parses and validates the files of an externally issued certificate, and explains what is wrong with them. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { systemErrorCodeOf } from '../runtime/errors.ts';
import { decodeText } from '../text/input/decode.ts';
import { splitBundle } from './bundle.ts';
import { pemOf, parseCertificateChain } from './certificate.ts';
import { unusableOffer, type CertificateOffer } from './source.ts';
import { untrustedMessage, leafProblem, type HandshakeFacts } from './verify.ts';

export const certificateFileNames = ['tls.crt', 'tls.key', 'ca.crt'] as const;

/** The contents of the certificate's files, in PEM or DER. A missing file has no property. */
export type CertificateFiles = Partial<Record<(typeof certificateFileNames)[number], Buffer>>;

/** LIMIT: chains and CA bundles take a few kilobytes, even those of public CAs. */
const fileLengthMax = 256 * 1024;

/** Parses the files into an offer, which is unusable unless they belong together, cover the webhook's hosts and are valid now. */
export function parseExternalCertificate(
  files: CertificateFiles,
  handshake: HandshakeFacts,
): CertificateOffer {
  const [chainPem, keyPem, ca] = certificateFileNames.map((name) => files[name] && toPem(files[name]));
  if (chainPem === undefined || keyPem === undefined || ca === undefined)
    return unusableOffer(missingFiles(files));
  if ([chainPem, keyPem, ca].some((each) => each.length > fileLengthMax))
    return unusableOffer('a file is longer than 256 KB');

  const chain = parseCertificateChain(chainPem);
  if (chain === null)
    return unusableOffer(
      `\`tls.crt\` is cut short or is not a certificate chain${hint('CERTIFICATE', chainPem)}`,
    );
  const problemOfKey = keyProblem(keyPem);
  if (problemOfKey !== null) return unusableOffer(`\`tls.key\` ${problemOfKey}`);
  // Find the leaf by its key, because people put the certificates of a chain in any order.
  const certificate = chain.find((each) => each.hasKey(keyPem));
  if (certificate === undefined) return unusableOffer('`tls.key` is not the key of `tls.crt`');
  const leaf = { certificate, keyPem, intermediates: chain.filter((each) => each !== certificate) };

  // Skips unparsable certificates, as API servers do in a `caBundle`.
  const authorities = splitBundle(ca);
  if (authorities.length === 0)
    return unusableOffer(`\`ca.crt\` is cut short or is not a certificate${hint('CERTIFICATE', ca)}`);

  const caPem = pemOf(authorities);
  const problem = leafProblem(leaf, caPem, handshake);
  if (problem === null) return { leaf, caPem };
  return unusableOffer(
    problem === untrustedMessage ? '`tls.crt` was not signed by what is in `ca.crt`' : problem,
  );
}

function missingFiles(files: CertificateFiles): string {
  const missing = certificateFileNames.filter((name) => files[name] === undefined);
  const list = missing.map((name) => `\`${name}\``).join(', ');
  const lacksOnlyCa = missing.length === 1 && missing[0] === 'ca.crt';
  if (lacksOnlyCa) return `${list} is missing: API servers have to be told which authority to trust`;
  return missing.length === certificateFileNames.length ? `there is none of ${list}` : `${list} missing`;
}

/** Converts a certificate or a key to PEM. Content that is neither PEM nor DER is left for the parser to reject. */
function toPem(bytes: Buffer): string {
  // DER begins with 0x30, the tag of an ASN.1 SEQUENCE, which is the character `0` in text.
  const isDer = bytes[0] === 0x30;
  const types = isDer ? (['x509', 'pkcs8', 'pkcs1', 'sec1'] as const) : (['text'] as const);
  for (const type of types) {
    try {
      if (type === 'text') return decodeText(bytes);
      if (type === 'x509') return new X509Certificate(bytes).toString();
      return createPrivateKey({ key: bytes, format: 'der', type }).export({ type: 'pkcs8', format: 'pem' });
    } catch (error) {
      // This header alone makes `keyProblem` say that the key is encrypted.
      if (systemErrorCodeOf(error) === 'ERR_MISSING_PASSPHRASE')
        return '-----BEGIN ENCRYPTED PRIVATE KEY-----\n';
    }
  }
  return bytes.toString('latin1');
}

function keyProblem(keyPem: string): string | null {
  if (keyPem.trim() === '') return 'is empty';
  // Older tools mark an encrypted key with the header `Proc-Type: 4,ENCRYPTED` instead of a PEM label.
  if (/^(-----BEGIN ENCRYPTED|Proc-Type:.*ENCRYPTED)/m.test(keyPem))
    return 'is encrypted, and lockwarden has no passphrase: decrypt it, for example with `openssl pkey`';
  try {
    createPrivateKey(keyPem);
    return null;
  } catch {
    return `is cut short or is not a private key${hint('PRIVATE KEY', keyPem)}`;
  }
}

/** Says what a file contains instead of the `wanted` PEM block. Empty if that is unknown. */
function hint(wanted: string, text: string): string {
  const labels = [...text.matchAll(/^-----BEGIN ([A-Z0-9 ]{1,40})-----/gm)].map(([, label]) => label ?? '');
  if (labels.some((label) => label.endsWith(wanted))) return '';
  if (labels.length > 0) return ` (it holds: ${[...new Set(labels)].join(', ')})`;
  // The file is DER, but `toPem` has found neither a certificate nor a key in it.
  return text.startsWith('0') ? ' (a PKCS #12 file has to be taken apart first, with `openssl pkcs12`)' : '';
}
