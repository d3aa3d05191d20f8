/** Somebody else issues lockwarden's certificate, as cert-manager or a company's CA does, and lockwarden runs with `--tls-secret`. */
import 'reflect-metadata';
import { KeyObject, webcrypto } from 'node:crypto';
import {
  BasicConstraintsExtension,
  SubjectAlternativeNameExtension,
  X509CertificateGenerator,
  type Extension,
} from '@peculiar/x509';
import type { Cluster } from './cluster.ts';
import { ownNamespace, webhookHost } from './replica.ts';

export const broughtSecretName = 'lockwarden-tls';

interface Issued {
  readonly subject: string;
  readonly pem: string;
  readonly key: webcrypto.CryptoKey;
}

interface Renewal {
  readonly isBroken?: boolean;
  /** The Secret to store it in. */
  readonly name?: string;
  readonly isNewCa?: boolean;
}

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };

export class BroughtCertificates {
  /** The leaf that replicas should serve. */
  leafPem = '';
  readonly #cluster: Cluster;
  /** The root first. */
  #authorities: readonly Issued[] = [];
  readonly #name: string;
  #count = 0;

  constructor(cluster: Cluster, name = broughtSecretName) {
    this.#name = name;
    this.#cluster = cluster;
  }

  /** Stores a new leaf, by default in half of the cases under a new CA. With `isBroken`, the key does not fit. */
  async renew({ isBroken = false, name = this.#name, isNewCa }: Renewal = {}): Promise<void> {
    const { random, api } = this.#cluster;
    if (this.#authorities.length === 0 || (isNewCa ?? random.chance(0.5))) {
      const depth = random.pick([0, 1]);
      // A company's CAs often allow exactly the chain that they have.
      const isLimited = random.chance(0.5);
      const allowing = (below: number): Extension[] => [
        new BasicConstraintsExtension(true, isLimited ? below : undefined, true),
      ];
      const root = await this.#issue(null, allowing(depth));
      this.#authorities = depth === 0 ? [root] : [root, await this.#issue(root, allowing(0))];
    }
    const [root, ...intermediates] = this.#authorities as [Issued, ...Issued[]];
    const names = new SubjectAlternativeNameExtension([{ type: 'dns', value: webhookHost }]);
    // openssl leaves out the constraints of a leaf.
    const constraints = random.chance(0.5) ? [] : [new BasicConstraintsExtension(false)];
    const leaf = await this.#issue(intermediates[0] ?? root, [names, ...constraints]);
    if (!isBroken) this.leafPem = leaf.pem;
    const files = {
      'ca.crt': root.pem,
      'tls.crt': random
        .shuffled([leaf, ...intermediates])
        .map(({ pem }) => pem)
        .join(''),
      'tls.key': KeyObject.from((isBroken ? root : leaf).key).export({
        type: random.pick(['pkcs8', 'sec1'] as const),
        format: 'pem',
      }),
    };
    const data = Object.fromEntries(Object.entries(files).map(([name, text]) => [name, btoa(text)]));
    api.store({ kind: 'Secret', metadata: { namespace: ownNamespace, name }, data });
  }

  /** Simulated time stands still meanwhile. */
  #issue(issuer: Issued | null, extensions: Extension[]): Promise<Issued> {
    const { scheduler, api } = this.#cluster;
    const subject = `CN=certificate ${(this.#count += 1)}`;
    const nowMs = api.nowMs();
    const work = webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']).then(async (keys) => {
      const certificate = await X509CertificateGenerator.create({
        subject,
        issuer: issuer?.subject ?? subject,
        notBefore: new Date(nowMs - 60_000),
        notAfter: new Date(nowMs + 90 * 86_400_000),
        publicKey: keys.publicKey,
        signingKey: issuer?.key ?? keys.privateKey,
        signingAlgorithm: algorithm,
        extensions,
      });
      return { subject, pem: `${certificate.toString('pem')}\n`, key: keys.privateKey };
    });
    scheduler.hold(work);
    return scheduler.wait(0).then(() => work);
  }
}
