/** Reports the state of a replica's certificate and of the CA's rotation: to the readiness probe, the metrics, Events and the other replicas. */
import type { LeafCertificate } from '../../certificates/certificate.ts';
import type { LeafTrustStatus } from '../../certificates/choose-leaf.ts';
import { FirstTrustWait } from '../../certificates/first-trust.ts';
import { neededFingerprints } from '../../certificates/needs.ts';
import type { TrustState } from '../../certificates/observed-bundle.ts';
import type { RotationPlan } from '../../certificates/plan.ts';
import { caSecretName } from '../../certificates/secret-store.ts';
import type { CertificateOffer } from '../../certificates/source.ts';
import { describeCertificate, firstToExpire } from '../../certificates/verify.ts';
import type { WebhookConfiguration } from '../../kube-client/objects.ts';
import { ownVersion } from '../../runtime/version.ts';
import type { KubernetesEventSink, PickDependencies } from './context.ts';
import { planToReport, type ReplicaState, type ReportedPlan } from './presence.ts';
import type { ReplicaRoster } from './roster.ts';

interface Options extends PickDependencies<
  'clock' | 'failures' | 'isStandalone' | 'metrics' | 'readiness' | 'serverTime',
  'certificates' | 'namespace'
> {
  readonly roster: Pick<ReplicaRoster, 'report'>;
  readonly events: KubernetesEventSink;
}

/** The result of one check of the serving certificate. `offer` is what its source has, and `facts` what API servers trust. */
export interface CertificateCheck extends LeafTrustStatus {
  readonly served: LeafCertificate | null;
  readonly offer: CertificateOffer;
  readonly facts: TrustState;
}

export class CertificateReporter {
  readonly #options: Options;
  readonly #version = ownVersion();
  readonly #firstTrust: FirstTrustWait;
  /** What this replica tells the others. Null before the first check. */
  #state: ReplicaState | null = null;
  /** The rotation's plan. Null on a follower. */
  #plan: ReportedPlan | null = null;

  constructor(options: Options) {
    this.#options = options;
    this.#firstTrust = new FirstTrustWait(options.clock);
  }

  observe(configuration: WebhookConfiguration | null): void {
    // A standalone process need not stay unready until API servers have loaded the CA, because it is called at its own URL anyway.
    if (!this.#options.isStandalone) this.#firstTrust.observe(configuration);
  }

  checked(check: CertificateCheck): void {
    const { served, problem, offer, facts } = check;
    this.#setReadiness(check);
    this.#reportSource(offer);
    const { expiry } = this.#options.metrics.certificates;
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
  }

  planned(plan: RotationPlan | null): void {
    const { isStandalone, metrics, serverTime } = this.#options;
    metrics.certificates.nextStep.set((plan?.next.atMs ?? 0) / 1000);
    // Nobody would read the plan of a standalone process, and publishing would only wake the process itself.
    if (isStandalone) return;
    this.#plan = plan && planToReport(this.#plan, plan, serverTime.atLeastMs ?? 0);
    this.#report();
  }

  stepTaken(step: string, why: string): void {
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

  #setReadiness({ served, problem, works, facts }: CertificateCheck): void {
    const isTrustAwaited = this.#firstTrust.isAwaited(served !== null, facts.nowMs);
    const why = problem ?? (isTrustAwaited ? 'API servers are given time to load its CA' : 'ok');
    // One webhook that trusts the certificate is enough. Another with a wrong CA must not stop the calls to it.
    this.#options.readiness.set('certificate', { ready: served !== null && works && !isTrustAwaited, why });
  }

  /** Reports a fault in the user's certificate, which needs a person to fix it. The leader repairs lockwarden's own Secret. */
  #reportSource({ problem }: CertificateOffer): void {
    const { config, failures } = this.#options;
    if (config.certificates.kind === 'own' || problem === undefined) failures.worked('CertificateSource');
    else failures.failed('CertificateSource', problem);
  }

  #report(): void {
    if (this.#state === null) return;
    this.#options.roster.report({ ...this.#state, plan: this.#plan ?? undefined });
  }
}
