/**
 * Keeps this replica's TLS certificate (the *leaf*) up to date. It is chosen again whenever its source or the webhook configuration
 * changes, and as time passes. Replacing it drops no connection.
 */
import { soleValueOf } from '../general/lists.ts';
import { Loop } from '../runtime/loop.ts';
import type { Logger, Sleep } from '../runtime/ports.ts';
import { messageOf } from '../runtime/errors.ts';
import { bundleToPublish } from './bundle.ts';
import { chainPemOf, type Certificate, type LeafCertificate } from './certificate.ts';
import { chooseLeaf, type LeafTrustStatus } from './choose-leaf.ts';
import type { CertificateIssuer } from './issuer.ts';
import type { TrustState, TrustObserver } from './observed-bundle.ts';
import type { CertificateOffer, LeafSource } from './source.ts';
import { firstToExpire } from './verify.ts';

export interface ReloadableTlsServer {
  /** Replaces the certificate, from the next handshake on. @throws if the certificate cannot be loaded */
  reload(certificate: { readonly certPem: string; readonly keyPem: string }): void;
  /** Serves no certificate until the next `reload`. */
  withhold(): void;
}

interface LeafReloaderOptions {
  readonly source: LeafSource;
  readonly view: TrustObserver;
  readonly issuer: CertificateIssuer;
  readonly servers: readonly ReloadableTlsServer[];
  readonly isStandalone?: boolean;
  readonly onChecked: (
    served: LeafCertificate | null,
    status: LeafTrustStatus,
    offer: CertificateOffer,
    facts: TrustState,
  ) => void;
  readonly onReload: () => void;
  readonly onFailure: () => void;
  readonly logger: Logger;
  readonly sleep: Sleep;
}

/** LIMIT: must be shorter than `expiryMarginMs` in choose-leaf.ts. */
const tickMs = 1_000;

/** The loop that chooses the leaf, and loads it into the servers. When the loop stops, the servers keep the last leaf. */
export class LeafReloader extends Loop {
  readonly #options: LeafReloaderOptions;
  #served: LeafCertificate | null = null;
  #hasServed = false;
  #lastProblem = '';

  constructor(options: LeafReloaderOptions) {
    super({
      ...options,
      check: (signal) => this.#check(signal),
      onError: (error) => {
        this.#logProblem(messageOf(error));
        options.onFailure();
      },
      retryMs: tickMs,
    });
    this.#options = options;
  }

  get served(): Certificate | null {
    return this.#served?.certificate ?? null;
  }

  /** The `caBundle` that this replica, as leader, should write to every webhook; null if that is unknown. */
  caBundle(): string | null {
    const { source, view, isStandalone } = this.#options;
    const facts = view.facts();
    const offer = facts && source.read(facts);
    const bundle = facts && offer && bundleToPublish(offer, facts);
    // A standalone process keeps its CA in memory, so a published `caBundle` would be left over from another process.
    if (bundle !== null || isStandalone) return bundle;
    // A leader without a usable CA must still update the configuration for policies, so it reuses the published bundle. If the webhooks'
    // bundles differ, it reuses none, because any could be a manual edit.
    return soleValueOf(view.bundles);
  }

  async #check(signal: AbortSignal): Promise<number> {
    const { source, view, issuer, onChecked, onFailure } = this.#options;
    const facts = view.facts();
    const offer = facts && source.read(facts);
    if (facts === null || offer === null) return tickMs;

    let choice = chooseLeaf(offer, this.#served, facts);
    let failure: string | null = null;
    if (choice.issuer !== null) {
      try {
        const leaf = await issuer.newLeaf(choice.issuer, offer.leaf?.intermediates ?? [], facts);
        const why = `${choice.why}, and no leader has renewed it`;
        choice = { leaf, why, problem: null, works: true, issuer: null };
      } catch (error) {
        failure = `no certificate could be issued: ${messageOf(error)}`;
        onFailure();
      }
    }
    if (signal.aborted) return tickMs;

    this.#serve(choice.leaf, choice.why, facts);
    this.#logProblem([choice.problem, failure].filter((each) => each !== null).join('; '));
    onChecked(this.#served, choice, offer, facts);
    return tickMs;
  }

  #serve(leaf: LeafCertificate | null, reason: string, { bundles, nowMs }: TrustState): void {
    const { servers, onReload, logger } = this.#options;
    if (leaf === null) {
      this.#served = null;
      for (const server of servers) server.withhold();
      return;
    }
    const certPem = chainPemOf(leaf);
    const isServed = leaf.keyPem === this.#served?.keyPem && certPem === chainPemOf(this.#served);
    if (isServed) return;
    for (const server of servers) server.reload({ certPem, keyPem: leaf.keyPem });
    const { fingerprint } = leaf.certificate;
    const { notAfterMs } = firstToExpire(leaf, [...new Set(bundles)].join('\n'), nowMs);
    const message = this.#hasServed ? 'serving certificate replaced' : 'serving certificate loaded';
    this.#hasServed = true;
    this.#served = leaf;
    logger.info({ fingerprint, notAfter: new Date(notAfterMs).toISOString(), reason }, message);
    onReload();
  }

  #logProblem(reason: string): void {
    const { logger } = this.#options;
    if (reason !== '' && reason !== this.#lastProblem) {
      if (this.#hasServed) logger.error({ reason }, 'serving certificate not in order');
      else logger.info({ reason }, 'no serving certificate yet');
    }
    this.#lastProblem = reason;
  }
}
