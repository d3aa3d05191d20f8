/**
 * Manages the serving certificate, and reports its state to readiness, the metrics and the roster. On the leader, it also rotates the CA.
 */
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import type { WebhookConfiguration } from '../../kube-client/objects.ts';
import { CaBundleRepair } from '../../certificates/ca-bundle-repair.ts';
import { CertificateRotator } from '../../certificates/certificate-rotator.ts';
import { isTrustedByAll } from '../../certificates/bundle.ts';
import { pemOf, type LeafCertificate } from '../../certificates/certificate.ts';
import type { LeafTrustStatus } from '../../certificates/choose-leaf.ts';
import type { CertificateIssuer } from '../../certificates/issuer.ts';
import { externalLifetimes } from '../../certificates/lifetimes.ts';
import { folderSource, secretSource } from '../../certificates/external-source.ts';
import { FirstTrustWait } from '../../certificates/first-trust.ts';
import { neededFingerprints, casNeededBy } from '../../certificates/needs.ts';
import { TrustObserver, type TrustState } from '../../certificates/observed-bundle.ts';
import type { CertificateOffer, LeafSource } from '../../certificates/source.ts';
import type { RotationPlan } from '../../certificates/plan.ts';
import { caSecretName, CaSecretStore } from '../../certificates/secret-store.ts';
import { LeafReloader, type ReloadableTlsServer } from '../../certificates/serving-certificate.ts';
import { describeCertificate, firstToExpire } from '../../certificates/verify.ts';
import type { LeaderTask } from '../../election/leader-task.ts';
import type { Term } from '../../election/term.ts';
import { ownVersion } from '../../runtime/version.ts';
import { webhookTlsServerName, certificateHostnames } from './address.ts';
import type { CommonDependencyKeys, KubernetesEventSink, PickDependencies } from './context.ts';
import type { Leadership } from './leadership.ts';
import { planToReport, type ReplicaState, type ReportedPlan } from './presence.ts';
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
  readonly #version = ownVersion();
  readonly #trust: TrustObserver;
  /** Null if the user supplies the certificate. */
  readonly #rotator: CertificateRotator | null;
  readonly #source: LeafSource;
  readonly #repair: CaBundleRepair;
  readonly #firstTrust: FirstTrustWait;
  /** What this replica reports in the roster. Null before the first check. */
  #state: ReplicaState | null = null;
  /** The rotation's plan. Null on a follower. */
  #plan: ReportedPlan | null = null;

  constructor(options: Options) {
    const { config, metrics, serverTime, clock, sleep, logger, roster, servers, issuer } = options;
    const source = config.certificates;
    this.#options = options;
    this.#repair = new CaBundleRepair({ ...options, place: webhookConfigurationPlace });
    this.#firstTrust = new FirstTrustWait(clock);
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
      onChecked: (...result) => this.#checked(...result),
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
    this.#planned(null);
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
    // A standalone process need not stay unready until API servers have loaded the CA, because it is called at its own URL anyway.
    if (!this.#options.isStandalone) this.#firstTrust.observe(configuration);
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
      onPlan: (plan) => this.#planned(plan),
      onStep: (step, why) => this.#recordStep(step, why),
      onFailure: () => metrics.certificates.failures.inc(),
      logger,
    });
    return [store, rotator];
  }

  #changed(): void {
    this.serving.wake();
    this.#options.leadership.wakeTasks();
  }

  #checked(
    served: LeafCertificate | null,
    { problem, works }: LeafTrustStatus,
    offer: CertificateOffer,
    facts: TrustState,
  ): void {
    const { failures, leadership, readiness, metrics } = this.#options;
    const { expiry } = metrics.certificates;
    const isTrustAwaited = this.#firstTrust.isAwaited(served !== null, facts.nowMs);
    const why = problem ?? (isTrustAwaited ? 'API servers are given time to load its CA' : 'ok');
    // One webhook that trusts the certificate is enough. Another with a wrong CA must not stop the calls to it.
    readiness.set('certificate', { ready: served !== null && works && !isTrustAwaited, why });
    // Only a user's certificate needs a person to fix it. The leader repairs lockwarden's own Secret.
    if (this.#rotator !== null || offer.problem === undefined) failures.worked('CertificateSource');
    else failures.failed('CertificateSource', offer.problem);
    const soonest = served && firstToExpire(served, [...new Set(facts.bundles)].join('\n'), facts.nowMs);
    if (soonest !== null) expiry.set({ certificate: 'leaf' }, soonest.notAfterMs / 1000);
    const authorityEndsMs = offer.issuer?.certificate.notAfterMs ?? null;
    if (authorityEndsMs !== null) expiry.set({ certificate: 'authority' }, authorityEndsMs / 1000);
    this.#state = {
      servesLeaf: served?.certificate.fingerprint ?? null,
      leafNotAfterMs: soonest?.notAfterMs ?? null,
      endsWith: soonest
        ? { what: describeCertificate(soonest, served.certificate), notBeforeMs: soonest.notBeforeMs }
        : undefined,
      needs: neededFingerprints(offer, served, facts),
      hesitates: problem,
      version: this.#version,
    };
    this.#report();
    // The leader writes the whole webhook configuration anyway.
    if (leadership.leads) this.#repair.check(null);
    else this.#follow(served, problem, offer, facts);
  }

  /**
   * A follower adds the CA that it needs to the `caBundle`, or issues its own certificate, if no leader does so. During a rollout, the
   * leader may use another source of certificates.
   */
  #follow(
    served: LeafCertificate | null,
    problem: string | null,
    offer: CertificateOffer,
    facts: TrustState,
  ): void {
    const required = pemOf(casNeededBy(offer, facts.nowMs));
    const isWaiting = problem !== null || served?.certificate.pem !== offer.leaf?.certificate.pem;
    this.#repair.check(isWaiting && !isTrustedByAll(facts.bundles, required) ? required : null);
    if (served !== null) return;
    const replicas = this.#options.roster.living();
    // If a replica has an external certificate and none has a plan, the leader does not manage lockwarden's own CA.
    const hasExternal = replicas.some(({ brought: externalSource }) => externalSource);
    const hasPlan = replicas.some(({ plan }) => plan);
    if (hasExternal && !hasPlan) this.#rotator?.stepAsFollower();
  }

  #planned(plan: RotationPlan | null): void {
    const { isStandalone, metrics, serverTime } = this.#options;
    metrics.certificates.nextStep.set((plan?.next.atMs ?? 0) / 1000);
    // Nobody would read the plan of a standalone process, and publishing would only wake the process itself.
    if (isStandalone) return;
    this.#plan = plan && planToReport(this.#plan, plan, serverTime.atLeastMs ?? 0);
    this.#report();
  }

  #report(): void {
    if (this.#state === null) return;
    this.#options.roster.report({ ...this.#state, plan: this.#plan ?? undefined });
  }

  #recordStep(step: string, why: string): void {
    const { config, isStandalone, metrics } = this.#options;
    metrics.certificates.steps.inc({ step });
    if (isStandalone) return;
    this.#options.events.record({
      regarding: { apiVersion: 'v1', kind: 'Secret', namespace: config.namespace, name: caSecretName },
      type: step === 'replaceBroken' ? 'Warning' : 'Normal',
      reason: 'CertificateRotation',
      action: `${step.charAt(0).toUpperCase()}${step.slice(1)}`,
      note: `${step}: ${why}`,
    });
  }
}
