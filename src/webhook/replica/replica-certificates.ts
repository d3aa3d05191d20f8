/**
 * Wires up a replica's serving certificate: its source (the user's folder or Secret, or lockwarden's own CA), the reloader that serves it
 * once API servers trust it, and, on the leader, the rotation of the CA.
 */
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import type { WebhookConfiguration } from '../../kube-client/objects.ts';
import { CaBundleRepair } from '../../certificates/ca-bundle-repair.ts';
import { CertificateRotator } from '../../certificates/certificate-rotator.ts';
import { isTrustedByAll } from '../../certificates/bundle.ts';
import { pemOf } from '../../certificates/certificate.ts';
import type { CertificateIssuer } from '../../certificates/issuer.ts';
import { externalLifetimes } from '../../certificates/lifetimes.ts';
import { folderSource, secretSource } from '../../certificates/external-source.ts';
import { casNeededBy } from '../../certificates/needs.ts';
import { TrustObserver } from '../../certificates/observed-bundle.ts';
import type { LeafSource } from '../../certificates/source.ts';
import { CaSecretStore } from '../../certificates/secret-store.ts';
import { LeafReloader, type ReloadableTlsServer } from '../../certificates/serving-certificate.ts';
import type { LeaderTask } from '../../election/leader-task.ts';
import type { Term } from '../../election/term.ts';
import { webhookTlsServerName, certificateHostnames } from './address.ts';
import { CertificateReporter, type CertificateCheck } from './certificate-reporter.ts';
import type { CommonDependencyKeys, KubernetesEventSink, PickDependencies } from './context.ts';
import type { Leadership } from './leadership.ts';
import type { ReplicaRoster } from './roster.ts';
import { webhookConfigurationPlace } from '../registration/webhook-configuration.ts';

interface Options extends PickDependencies<
  CommonDependencyKeys | 'failures' | 'identity' | 'isStandalone' | 'metrics' | 'readiness' | 'serverTime',
  'certificates' | 'namespace' | 'webhookUrl'
> {
  readonly servers: readonly ReloadableTlsServer[];
  readonly leadership: Pick<Leadership, 'leads' | 'wakeTasks'>;
  readonly roster: Pick<ReplicaRoster, 'living' | 'unheard' | 'report'>;
  readonly events: KubernetesEventSink;
  readonly issuer: CertificateIssuer;
}

export class ReplicaCertificates implements LeaderTask {
  readonly serving: LeafReloader;
  readonly #options: Options;
  readonly #trust: TrustObserver;
  /** Null if the user supplies the certificate. */
  readonly #rotator: CertificateRotator | null;
  readonly #source: LeafSource;
  readonly #repair: CaBundleRepair;
  readonly #reporter: CertificateReporter;

  constructor(options: Options) {
    const { config, metrics, serverTime, clock, sleep, logger, roster, servers, issuer } = options;
    const source = config.certificates;
    this.#options = options;
    this.#repair = new CaBundleRepair({ ...options, place: webhookConfigurationPlace });
    this.#reporter = new CertificateReporter(options);
    this.#trust = new TrustObserver({
      clock,
      hosts: source.kind === 'own' ? certificateHostnames(config) : [webhookTlsServerName(config)],
      lifetimes: source.kind === 'own' ? source.lifetimes : externalLifetimes(source.publishDwellMs),
      nowMs: () => serverTime.atLeastMs,
      replicas: () => roster.living(),
      unheard: () => roster.unheard(),
    });
    [this.#source, this.#rotator] = this.#createSource();
    this.serving = new LeafReloader({
      source: this.#source,
      view: this.#trust,
      servers,
      issuer,
      sleep,
      isStandalone: options.isStandalone,
      onChecked: (served, { problem, works }, offer, facts) =>
        this.#checked({ served, problem, works, offer, facts }),
      onReload: () => metrics.certificates.reloads.inc(),
      onFailure: () => metrics.certificates.failures.inc(),
      logger,
    });
  }

  get isServing(): boolean {
    return this.serving.served !== null;
  }

  start(): void {
    this.#source.start();
    this.serving.start();
  }

  async stop(): Promise<void> {
    await this.serving.stop();
    await Promise.all([this.#repair.stop(), this.#rotator?.stop(), this.#source.stop()]);
  }

  async run(term: Term): Promise<void> {
    await this.#rotator?.run(term);
    this.#reporter.planned(null);
  }

  wake(): void {
    this.#rotator?.wake();
  }

  /**
   * Reads the CA's Secret directly, because its watch may be behind. If that is forbidden, the CAs in the `caBundle` stay there anyway.
   * @throws KubeError
   */
  async refresh(): Promise<void> {
    if (this.#source instanceof CaSecretStore)
      await this.#source.refresh().catch(nullOnErrorKind('forbidden'));
  }

  /** Takes the stored webhook configuration, which shows the CAs that API servers trust. */
  observe(configuration: WebhookConfiguration | null): void {
    this.#trust.observe(configuration);
    this.#reporter.observe(configuration);
    this.#changed();
  }

  #createSource(): readonly [LeafSource, CertificateRotator | null] {
    const { config, isStandalone, identity, client, metrics, clock, sleep, logger } = this.#options;
    const { namespace, certificates: source } = config;
    const common = { client, namespace, clock, sleep, logger, onChange: () => this.#changed() };
    const external = { ...common, onRejected: () => metrics.certificates.failures.inc() };
    if (source.kind === 'folder') return [folderSource(source.path, external), null];
    if (source.kind === 'secret') return [secretSource(source.name, external), null];
    const store = new CaSecretStore({ ...common, isStandalone, identity });
    const rotator = new CertificateRotator({
      store,
      issuer: this.#options.issuer,
      sleep,
      view: this.#trust,
      onPlan: (plan) => this.#reporter.planned(plan),
      onStep: (step, why) => this.#reporter.stepTaken(step, why),
      onFailure: () => metrics.certificates.failures.inc(),
      logger,
    });
    return [store, rotator];
  }

  #changed(): void {
    this.serving.wake();
    this.#options.leadership.wakeTasks();
  }

  #checked(check: CertificateCheck): void {
    this.#reporter.checked(check);
    // The leader writes the whole webhook configuration anyway.
    if (this.#options.leadership.leads) this.#repair.check(null);
    else this.#follow(check);
  }

  /**
   * A follower adds the CA that it needs to the `caBundle`, or issues its own certificate, if no leader does so. During a rollout, the
   * leader may use another source of certificates.
   */
  #follow({ served, problem, offer, facts }: CertificateCheck): void {
    const required = pemOf(casNeededBy(offer, facts.nowMs));
    const isWaiting = problem !== null || served?.certificate.pem !== offer.leaf?.certificate.pem;
    this.#repair.check(isWaiting && !isTrustedByAll(facts.bundles, required) ? required : null);
    if (served !== null) return;
    const replicas = this.#options.roster.living();
    // If a replica has `brought` a user's certificate and none has a plan, the leader does not manage lockwarden's own CA.
    const hasExternal = replicas.some(({ brought }) => brought);
    const hasPlan = replicas.some(({ plan }) => plan);
    if (hasExternal && !hasPlan) this.#rotator?.stepAsFollower();
  }
}
