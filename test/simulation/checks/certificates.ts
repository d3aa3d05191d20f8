/** The API server trusts every certificate that it is served, and rotations come to an end. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { caSecretName, rotateAnnotation } from '../../../src/certificates/secret-store.ts';
import { listAt, objectAt, parseJson, textAt } from '../../../src/general/json.ts';
import type { Cluster } from '../cluster.ts';
import { excuseAmong } from '../excuses.ts';
import { ownNamespace, type Replica } from '../replica.ts';

export class Certificates {
  /** When something last changed the CA bundle behind lockwarden's back. */
  trustEditedAt = -Infinity;
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Called for each handshake. `problem` is null if it succeeds. */
  served(replica: Replica, problem: string | null): void {
    const { protection, trace } = this.#cluster;
    const excuse = excuseAmong({
      'the CA bundle was replaced': protection.calmAt <= this.trustEditedAt,
    });
    const { name } = replica;
    trace.check('every served certificate is trusted', problem === null, `${name}: ${problem ?? ''}`, excuse);
  }

  loaded(replica: Replica, certPem: string, keyPem: string): void {
    const { name } = replica;
    const hasKey = new X509Certificate(certPem).checkPrivateKey(createPrivateKey(keyPem));
    this.#cluster.trace.check('a replica serves only a certificate that it has the key of', hasKey, name);
  }

  /** The work that a rotation has left. Only an old CA may wait for its retirement. */
  unfinished(): readonly string[] {
    const { api, replicas, brought } = this.#cluster;
    if (brought !== null)
      return replicas.some(({ certPem }) => certPem?.startsWith(brought.leafPem) !== true)
        ? ['a replica serves another leaf']
        : [];
    const secret = api.etcd.get('Secret', ownNamespace, caSecretName);
    const text = (key: string): string => atob(textAt(secret, 'data', key));
    const state = objectAt(parseJson(text('state.json')));
    const request = textAt(secret, 'metadata', 'annotations', rotateAnnotation);
    const known = text('ca.crt') + text('retired-ca.crt');
    const [webhook] = listAt(api.etcd.get('ValidatingWebhookConfiguration', '', 'lockwarden'), 'webhooks');
    const trusted = pemsIn(atob(textAt(webhook, 'clientConfig', 'caBundle')));
    const retiresMs = Date.parse(textAt(state, 'confirmed')) + 95_000;
    const problems = {
      'a requested rotation has not begun':
        !request.endsWith(textAt(state, 'rotatedFor') || '?') && request !== '',
      'the new CA is not confirmed': text('next-ca.crt') !== '' || textAt(state, 'confirmed') === '',
      'an old CA is not retired': text('retired-ca.crt') !== '' && api.nowMs() > retiresMs,
      'a CA is trusted that the Secret does not have': trusted.some((pem) => !known.includes(pem)),
      'a replica serves another leaf': replicas.some(({ certPem }) => certPem !== text('tls.crt')),
    };
    return Object.entries(problems).flatMap(([what, isSo]) => (isSo ? what : []));
  }
}

export function pemsIn(text: string): readonly string[] {
  return text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
}
