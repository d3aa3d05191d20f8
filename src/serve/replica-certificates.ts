/** Serves a certificate, and reports its state to readiness, metrics and the other replicas. As a leader's task, it rotates the CA. */
import type { EventRecorder } from '../api-server/event-recorder.ts';
import type { JsonObject } from '../api-server/json.ts';
import { CaBundleRepair } from '../certificates/ca-bundle-repair.ts';
import { CertificateRotator } from '../certificates/certificate-rotator.ts';
import type { Certificates, ClusterView } from '../certificates/certificates.ts';
import type { LeafStatus } from '../certificates/choose-leaf.ts';
import { ExternalCertificate } from '../certificates/external-certificate.ts';
import { folderSource, secretSource } from '../certificates/external-source.ts';
import { BundleObserver } from '../certificates/observed-bundle.ts';
import { OwnAuthority } from '../certificates/own-authority.ts';
import type { Plan } from '../certificates/plan.ts';
import { authoritySecretName, MemoryStore, SecretStore } from '../certificates/secret-store.ts';
import {
  ServingCertificate,
  type CertificateServer,
  type ServedLeaf,
} from '../certificates/serving-certificate.ts';
import type { CertificateSource } from '../config.ts';
import type { LeaderTask } from '../election/leader-task.ts';
import type { Term } from '../election/term.ts';
import { version } from '../version.ts';
import { webhookHosts } from './address.ts';
import type { Context } from './context.ts';
import type { Leadership } from './leadership.ts';
import { reportedPlan, type ReplicaState, type ReportedPlan } from './presence.ts';
import type { Roster } from './roster.ts';

interface Dependencies {
  /** The listeners that serve the certificate. */
  readonly servers: readonly CertificateServer[];
  readonly leadership: Leadership;
  readonly roster: Roster;
  readonly events: EventRecorder;
}

export class ReplicaCertificates implements LeaderTask {
  readonly source: Certificates;
  readonly #context: Context;
  readonly #dependencies: Dependencies;
  readonly #version = version();
  readonly #bundles: BundleObserver;
  /** Null: the certificate is external. */
  readonly #rotator: LeaderTask | null;
  readonly #serving: ServingCertificate;
  readonly #repair: CaBundleRepair;
  /** The result of the last check of the serving certificate. */
  #state: ReplicaState | null = null;
  /** The rotation plan that this replica reports while it leads. */
  #plan: ReportedPlan | null = null;

  constructor(context: Context, dependencies: Dependencies) {
    const { metrics, serverTime, clock, logger } = context;
    this.#context = context;
    this.#dependencies = dependencies;
    this.#bundles = new BundleObserver(clock);
    this.#repair = new CaBundleRepair(context);
    [this.source, this.#rotator] = this.#createSource({
      nowMs: () => serverTime.atLeastMs,
      bundles: () => this.#bundles.observed,
      replicas: () => dependencies.roster.living(),
    });
    this.#serving = new ServingCertificate({
      certificates: this.source,
      servers: dependencies.servers,
      onChecked: (served, status) => this.#checked(served, status),
      onReload: () => metrics.certificates.reloads.inc(),
      onFailure: () => metrics.certificates.failures.inc(),
      logger,
    });
  }

  get isServing(): boolean {
    return this.#serving.served !== null;
  }

  start(): void {
    this.source.start();
    this.#serving.start();
  }

  async stop(): Promise<void> {
    await this.#serving.stop();
    await Promise.all([this.#repair.stop(), this.source.stop()]);
  }

  async run(term: Term): Promise<void> {
    await this.#rotator?.run(term);
    this.#planned(null);
  }

  wake(): void {
    this.#rotator?.wake();
  }

  /** Reads from the stored webhook configuration which CAs the API servers trust. */
  observe(configuration: JsonObject | null): void {
    this.#bundles.observe(configuration);
    this.#changed();
  }

  #createSource(view: ClusterView): readonly [Certificates, LeaderTask | null] {
    const { config, isStandalone, identity, client, metrics, clock, logger } = this.#context;
    const { namespace, certificates: source } = config;
    const hosts = webhookHosts(config);
    const options = { client, clock, logger, onChange: () => this.#changed() };
    if (source.kind !== 'own') {
      const place =
        source.kind === 'folder'
          ? folderSource(source.path, options)
          : secretSource(client, { namespace, name: source.name }, options);
      const { publishDwellMs } = source;
      return [new ExternalCertificate({ place, view, hosts, publishDwellMs, logger }), null];
    }
    const store = isStandalone ? new MemoryStore(options) : new SecretStore(namespace, options);
    const shared = { store, lifetimes: source.lifetimes, cluster: () => identity.cluster };
    const authority = new OwnAuthority({ ...shared, view, hosts });
    const rotator = new CertificateRotator({
      ...shared,
      authority,
      onPlan: (plan) => this.#planned(plan),
      onStep: (step, why) => this.#recordStep(step, why),
      onFailure: () => metrics.certificates.failures.inc(),
      logger,
    });
    return [authority, rotator];
  }

  #changed(): void {
    this.#serving.wake();
    this.#dependencies.leadership.wakeTasks();
  }

  #checked(served: ServedLeaf | null, { problem, works }: LeafStatus): void {
    const { config, readiness, metrics, serverTime } = this.#context;
    const { leadership, roster } = this.#dependencies;
    const { expiry } = metrics.certificates;
    // The replica is ready if any webhook entry trusts it. One entry with a wrong CA must not stop the calls of the others.
    readiness.set('certificate', served !== null && works, problem ?? 'ok');
    if (served !== null) expiry.set({ certificate: 'leaf' }, served.notAfterMs / 1000);
    const authorityEndsMs = this.source.authorityEndsMs();
    if (authorityEndsMs !== null) expiry.set({ certificate: 'authority' }, authorityEndsMs / 1000);
    this.#state = {
      servesLeaf: served?.fingerprint ?? null,
      leafNotAfterMs: served?.notAfterMs ?? null,
      hesitates: problem,
      version: this.#version,
      brought: describeExternal(config.certificates),
    };
    this.#report();
    if (leadership.leads) void roster.removeDead();
    // Only followers repair the CA bundle. The leader writes the whole configuration.
    const needsRepair = problem !== null && !leadership.leads;
    this.#repair.look(needsRepair ? this.source.needed() : null, serverTime.atLeastMs ?? 0);
  }

  #planned(plan: Plan | null): void {
    const { isStandalone, metrics, serverTime } = this.#context;
    metrics.certificates.nextStep.set((plan?.next.atMs ?? 0) / 1000);
    // A standalone process has nobody to report to, and would only wake itself.
    if (isStandalone) return;
    this.#plan = plan && reportedPlan(this.#plan, plan, serverTime.atLeastMs ?? 0);
    this.#report();
  }

  #report(): void {
    if (this.#state === null) return;
    this.#dependencies.roster.report({ ...this.#state, plan: this.#plan ?? undefined });
  }

  #recordStep(step: string, why: string): void {
    const { config, isStandalone, metrics } = this.#context;
    metrics.certificates.steps.inc({ step });
    if (isStandalone) return;
    this.#dependencies.events.record({
      regarding: { apiVersion: 'v1', kind: 'Secret', namespace: config.namespace, name: authoritySecretName },
      type: step === 'replaceBroken' ? 'Warning' : 'Normal',
      reason: 'CertificateRotation',
      action: `${step.charAt(0).toUpperCase()}${step.slice(1)}`,
      note: `${step}: ${why}`,
    });
  }
}

function describeExternal(source: CertificateSource): string | undefined {
  if (source.kind === 'own') return undefined;
  return source.kind === 'secret' ? `secret/${source.name}` : `the folder ${source.path}`;
}
