/** Decides which certificate a server must have, as kubectl does. */
import { isIP } from 'node:net';
import * as tls from 'node:tls';

type Given = Pick<tls.ConnectionOptions, 'ca' | 'cert' | 'pfx' | 'rejectUnauthorized' | 'servername'>;

/** Options for a TLS connection to `host`. The certificate must have the name `given.servername`, or else that of the host. */
export function trustOptions<T extends Given>(given: T, host: string): T {
  const { servername = '' } = given;
  const name = servername === '' ? host : servername;
  const isVerified = given.rejectUnauthorized !== false;
  return {
    ...given,
    // Without a value, Node would follow NODE_TLS_REJECT_UNAUTHORIZED, which people set for other programs.
    rejectUnauthorized: isVerified,
    ...(isVerified && given.ca === undefined && machineTrust(given)),
    // Go trusts each certificate that it is given. OpenSSL would also need the root above it.
    allowPartialTrustChain: true,
    // SNI allows no IP address, and no final dot.
    servername: isIP(name) === 0 ? name.replace(/\.$/, '') : '',
    // Unlike Node, Go takes no name from the common name.
    checkServerIdentity: (_host: string, certificate: tls.PeerCertificate) =>
      tls.checkServerIdentity(name, { ...certificate, subject: { ...certificate.subject, CN: '' } }),
  };
}

let machineCas: string[] | undefined;
let readingMs = 0;
/** The TLS context that connections without a client certificate share, because parsing hundreds of CAs blocks the process. */
let anonymousContext: tls.SecureContext | undefined;

/** The options that make a connection trust the machine's CAs. */
function machineTrust({ cert, pfx }: Given): tls.ConnectionOptions {
  const ca = (machineCas ??= readMachineCas());
  const hasClientCertificate = (cert ?? pfx) !== undefined;
  if (hasClientCertificate) return { ca };
  return {
    secureContext: (anonymousContext ??= tls.createSecureContext({ ca, allowPartialTrustChain: true })),
  };
}

function readMachineCas(): string[] {
  const startedMs = performance.now();
  const all = [...new Set([...tls.getCACertificates('default'), ...tls.getCACertificates('system')])];
  readingMs = performance.now() - startedMs;
  return all;
}

/** How long reading the machine's CAs has blocked the process. That happens at most once, but a company's keychain can take over 10 s. */
export function caReadingMs(): number {
  return readingMs;
}
