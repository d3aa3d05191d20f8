/** Reads and rotates a cluster's CA through its Secret and the webhook configuration. */
import { vi } from 'vitest';

import { splitBundle } from '../../../src/certificates/bundle.ts';
import { parseCertificateChain } from '../../../src/certificates/certificate.ts';
import type { KubeClient } from '../../../src/kube-client/client.ts';
import { objectPath } from '../../../src/kube-client/paths.ts';
import { objectAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import { caBundlesOf } from '../../../src/certificates/observed-bundle.ts';
import { caSecretLocation, rotateAnnotation } from '../../../src/certificates/secret-store.ts';
import { failureOf } from '../../support/kube-client/cluster.ts';
import { configurationPath, getObject, mergePatch, ownNamespace } from './requests.ts';

export { configurationPath };

export const secretPath = objectPath(caSecretLocation(ownNamespace));

/** LIMIT: a rotation takes about ten seconds if the leader dies during it, and three times as long on a busy machine. */
const patience = { timeout: 60_000, interval: 50 };

export interface Rotation {
  /** The stored state contains this token once the request has been handled. */
  readonly token: string;
  untilDone(): Promise<void>;
}

export class ClusterAuthority {
  readonly #client: KubeClient;
  #tokens = 0;

  constructor(client: KubeClient) {
    this.#client = client;
  }

  async secret(): Promise<JsonObject> {
    return getObject(this.#client, secretPath);
  }

  /** The decoded value of a key of the Secret; empty if the key is missing. */
  async text(key: string): Promise<string> {
    return Buffer.from(textAt(objectAt(await this.secret(), 'data'), key), 'base64').toString('utf8');
  }

  async state(): Promise<JsonObject> {
    return JSON.parse((await this.text('state.json')) || '{}') as JsonObject;
  }

  /** SHA-256 of the leaf in the Secret. */
  async leaf(): Promise<string> {
    return parseCertificateChain(await this.text('tls.crt'))?.[0].fingerprint ?? '';
  }

  async configuration(): Promise<JsonObject> {
    return getObject(this.#client, configurationPath);
  }

  /** How many authorities each entry of the configuration trusts. */
  async trusted(): Promise<readonly number[]> {
    return (caBundlesOf(await this.configuration()) ?? []).map((bundle) => splitBundle(bundle).length);
  }

  /** Requests a rotation without waiting for it to finish. */
  async rotate(what: 'leaf' | 'authority'): Promise<Rotation> {
    this.#tokens += 1;
    const token = `test-${this.#tokens}`;
    const annotations = { [rotateAnnotation]: `${what}:${token}` };
    await mergePatch(this.#client, secretPath, { metadata: { annotations } });
    return {
      token,
      untilDone: () =>
        vi.waitFor(async () => {
          const { rotatedFor, prepared, confirmed } = await this.state();
          // NB: while the next CA is only prepared, `confirmed` may still refer to the previous one.
          if (rotatedFor !== token || prepared !== null || typeof confirmed !== 'string') {
            throw new Error(`${what} not rotated`);
          }
          const trusted = await this.trusted();
          if (trusted.length === 0 || trusted.some((count) => count !== 1)) {
            throw new Error(`the configuration trusts ${trusted.join()} authorities`);
          }
        }, patience),
    };
  }

  /** Waits until the configuration has webhooks and each of them has a CA bundle. */
  async untilRegistered(): Promise<void> {
    await vi.waitFor(async () => {
      const failure = await failureOf(this.configuration());
      if (failure !== null) throw failure;
      const trusted = await this.trusted();
      if (trusted.length === 0 || trusted.includes(0)) throw new Error('not registered');
    }, patience);
  }
}
