/**
 * Makes TLS handshakes with every replica continuously, and records certificates that must never be served: expired ones,
 * forbidden ones, and ones that the webhook configuration did not trust when they first appeared.
 */
import { connect, type DetailedPeerCertificate } from 'node:tls';

import { parseCertificateChain } from '../../../src/certificates/certificate.ts';
import { trustAnchorsOf } from '../../../src/certificates/verify.ts';
import type { KubeClient } from '../../../src/kube-client/client.ts';
import { KubeError } from '../../../src/kube-client/errors.ts';
import { isObject } from '../../../src/general/json.ts';
import { caBundlesOf } from '../../../src/certificates/observed-bundle.ts';
import { configurationPath } from './authority.ts';
import { repeat } from './timing.ts';

export interface Server {
  readonly name: string;
  readonly port: number;
}

/** A chain that was seen for the first time at one server. */
interface Observation {
  readonly server: string;
  readonly fingerprint: string;
  readonly chainPem: string;
  readonly at: number;
}

/** LIMIT: a certificate that is served for less than this may be missed. */
const pauseMs = 50;
/** LIMIT: a frozen process accepts connections and never responds. A busy one responds within this time. */
const handshakeMs = 5_000;
/** LIMIT: on a busy machine a replica's view of the configuration may be seconds old, but never this old. */
const staleViewMs = 15_000;

export class Witness {
  /** Handshakes in which a certificate was shown, and connections that were closed without any. */
  readonly counts = { shown: 0, rejected: 0 };
  readonly #client: KubeClient;
  readonly #servers: () => readonly Server[];
  readonly #stopping = new AbortController();
  readonly #running: Promise<unknown>;
  readonly #violations: string[] = [];
  readonly #observations: Observation[] = [];
  readonly #pending = new Set<string>();
  readonly #latest = new Map<string, string>();
  readonly #forbidden = new Map<string, string>();
  /** Bundles over time; null: there was no entry. */
  readonly #bundles: { readonly at: number; readonly bundles: readonly string[] | null }[] = [];

  constructor(client: KubeClient, servers: () => readonly Server[]) {
    this.#client = client;
    this.#servers = servers;
    this.#running = Promise.all([
      repeat(this.#stopping.signal, pauseMs, () => this.#probeAll()),
      repeat(this.#stopping.signal, pauseMs, () => this.#readBundles()),
    ]);
  }

  /** A leaf that must never be shown, by its fingerprint, and why. */
  forbid(fingerprint: string, why: string): void {
    this.#forbidden.set(fingerprint, why);
  }

  /** The fingerprint of the last certificate of a server; null if it rejected the last handshake, or there was none yet. */
  shownBy(server: string): string | null {
    return this.#latest.get(server) ?? null;
  }

  /** The violations so far. */
  wrongs(): readonly string[] {
    const untrusted = this.#observations.filter((observation) => !this.#wasTrusted(observation));
    return [
      ...this.#violations,
      ...untrusted.map(
        ({ server, fingerprint, at }) =>
          `${server} began to serve ${fingerprint} at ${iso(at)}, which no bundle trusted at that time`,
      ),
    ];
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  /** One handshake with each server that has answered the last one. */
  #probeAll(): Promise<void> {
    for (const server of this.#servers().filter(({ name }) => !this.#pending.has(name))) {
      this.#pending.add(server.name);
      void this.#probe(server).finally(() => this.#pending.delete(server.name));
    }
    return Promise.resolve();
  }

  async #probe({ name, port }: Server): Promise<void> {
    const at = Date.now();
    const chainPem = await servedChain(port);
    if (chainPem === noResponse) return;
    const leaf = chainPem === null ? undefined : parseCertificateChain(chainPem)?.[0];
    if (chainPem === null || leaf === undefined) {
      this.counts.rejected += 1;
      this.#latest.delete(name);
      return;
    }
    this.counts.shown += 1;
    const { fingerprint, notAfterMs } = leaf;
    if (notAfterMs <= at)
      this.#violations.push(
        `${name} showed ${fingerprint}, which expired at ${iso(notAfterMs)}, at ${iso(at)}`,
      );
    if (this.#latest.get(name) === fingerprint) return;
    const forbidden = this.#forbidden.get(fingerprint);
    if (forbidden !== undefined) this.#violations.push(`${name} showed ${forbidden} at ${iso(at)}`);
    this.#latest.set(name, fingerprint);
    this.#observations.push({ server: name, fingerprint, chainPem, at });
  }

  async #readBundles(): Promise<void> {
    const { signal } = this.#stopping;
    try {
      const { body } = await this.#client.request({ method: 'GET', path: configurationPath, signal });
      this.#bundles.push({ at: Date.now(), bundles: caBundlesOf(isObject(body) ? body : null) });
    } catch (error) {
      if (error instanceof KubeError && error.kind === 'not-found')
        this.#bundles.push({ at: Date.now(), bundles: null });
    }
  }

  /** Whether all webhooks trusted the chain in some version of the configuration around that time. */
  #wasTrusted({ chainPem, at }: Observation): boolean {
    const before = this.#bundles.filter((each) => each.at < at - staleViewMs).slice(-1);
    const around = this.#bundles.filter((each) => Math.abs(each.at - at) <= staleViewMs);
    return [...before, ...around].some(({ bundles }) =>
      (bundles ?? []).every((bundle) => trustAnchorsOf(chainPem, bundle, at).length > 0),
    );
  }
}

function iso(ms: number): string {
  return new Date(ms).toISOString();
}

/** The result for a server that accepts the connection and does not respond. */
const noResponse = 'silence';

/** The chain in PEM text, `silence`, or null when the connection is closed without any. */
function servedChain(port: number): Promise<string | null> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false, timeout: handshakeMs });
    const end = (chain: string | null): void => {
      socket.destroy();
      resolve(chain);
    };
    socket.once('secureConnect', () => end(pemOf(socket.getPeerCertificate(true))));
    socket.once('timeout', () => end(noResponse));
    for (const event of ['error', 'close']) {
      socket.once(event, () => end(null));
    }
  });
}

function pemOf(leaf: DetailedPeerCertificate): string {
  const blocks = new Map<string, string>();
  // NB: despite its type, the issuer is undefined if it was not sent. A self-signed certificate is its own issuer.
  let each: Partial<DetailedPeerCertificate> = leaf;
  while (each.raw !== undefined && !blocks.has(each.fingerprint256 ?? '')) {
    const lines = each.raw.toString('base64').match(/.{1,64}/g) ?? [];
    const block = ['-----BEGIN CERTIFICATE-----', ...lines, '-----END CERTIFICATE-----', ''].join('\n');
    blocks.set(each.fingerprint256 ?? '', block);
    each = each.issuerCertificate ?? {};
  }
  return [...blocks.values()].join('');
}
