/**
 * Reconciles the stand-in, the admission policies and bindings that protect Leases while lockwarden is down. Only the leader does that.
 *
 * The manifests install them in a form that validates nothing, and do not allow lockwarden to create them, so a deleted object stays
 * deleted. Their bindings are only read. A standalone process creates policies and bindings, and deletes those at shutdown.
 */
import type { Term } from '../../../election/term.ts';
import { messageOf } from '../../../runtime/errors.ts';
import { defaultRequestTimeoutMs } from '../../../kube-client/client.ts';
import { isKubeError, isNotServed, KubeError } from '../../../kube-client/errors.ts';
import type { AdmissionPolicyBinding } from '../../../kube-client/objects.ts';
import { isReconciled, ObjectReconciler } from '../../../kube-client/object-reconciler.ts';
import { Loop } from '../../../runtime/loop.ts';
import { untilAborted, type Logger } from '../../../runtime/ports.ts';
import { readOwnUsername } from '../../../kube-client/own-user.ts';
import { handlerForAnyChange, Watch } from '../../../kube-client/watch.ts';
import { specDrift } from '../../../webhook/registration/webhook-drift.ts';
import { leaderWriteOptions, type LeaderTask } from '../../../election/leader-task.ts';
import { anchorObjects } from '../../../webhook/registration/anchors.ts';
import {
  kindSlashNameOf,
  isAdmissionPolicy,
  isBinding,
  admissionObjectPlaceOf,
  type AdmissionObject,
} from '../../../webhook/registration/admission-paths.ts';
import { answersHeartbeatQuestion, type SeenHeartbeat } from '../../../webhook/heartbeat/frozen-view.ts';
import { foreignNamespaceOf, moveAdvice, selectsNamespace } from '../bindings.ts';
import { enforcesStandIn, installedStandInScope, standInTheftObjects } from '../installed.ts';
import {
  noOpStandInObjects,
  noOpStandInPolicies,
  objectsValidateNothing,
  standInObjects,
} from '../policies.ts';
import type { StandInScope } from '../scope.ts';
import { standInScopeOf } from '../scope-of-policies.ts';
import { DerivedFromPolicies } from '../../../policy/derived.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { reinstallAdvice } from '../../../text/print/reinstall.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';

interface StandInReconcilerOptions extends PickDependencies<
  'client' | 'clock' | 'isStandalone' | 'sleep',
  'generatePolicies' | 'namespace' | 'standIn'
> {
  /** While lockwarden is turned off, the stand-in validates nothing, so that it stays off when the replicas stop. */
  readonly controls: { readonly isTurnedOff: boolean };
  /** lockwarden's own user. If null, the reconciler looks it up and stores it here. */
  readonly identity: { username: string | null };
  readonly heartbeat?: { readonly frozenViews: readonly SeenHeartbeat[] } | null;
  readonly logger: Logger;
}

/**
 * How often the objects are read again.
 * LIMIT: this only finds changes that the watches have missed.
 */
const resyncMs = 300_000;
/**
 * The pause after a missing permission, a missing API or an invalid object.
 * LIMIT: permissions and API server versions change about once a month, so a minute is acceptable.
 */
const slowRetryMs = 60_000;
/**
 * How long a new leader waits for `enable`.
 * LIMIT: registering the webhook takes seconds. If it takes longer, it may never succeed, so reports go by the stored stand-in.
 */
const enabledWithinMs = 15_000;

export class StandInReconciler implements LeaderTask {
  readonly #options: StandInReconcilerOptions;
  readonly #scope: DerivedFromPolicies<StandInScope>;
  readonly #reconcilers = new Map<string, ObjectReconciler<AdmissionObject>>();
  #built: {
    readonly scope: StandInScope;
    readonly views: string;
    readonly objects: readonly AdmissionObject[];
  } | null = null;
  #loop: Loop | null = null;
  /** Resolves when the current term's work has ended. The next term waits for it, so that two never overlap. */
  #running = Promise.resolve();
  #isEnabled = false;
  #lastWarning: string | null = null;
  readonly #watches = new Map<string, Watch<AdmissionObject>>();
  /** The bindings that this process only reads, by kind and name. Null for a missing one. */
  readonly #readOnly = new Map<string, AdmissionPolicyBinding | null>();
  #resyncedAt = -Infinity;
  #termStartedAt = 0;
  /** Whether the last pass found all objects in place, with their validations. */
  #isComplete = false;
  #installed: StandInScope | null = null;
  /** Whether the installed stand-in answers the dry run that asks for the cached heartbeat. */
  #answersProbe = false;
  /** Whether the stored objects may have changed since they were last read. It matters only for those that somebody else manages. */
  #mayHaveChanged = true;

  constructor(options: StandInReconcilerOptions, store: PolicyStore) {
    this.#options = options;
    this.#scope = new DerivedFromPolicies(store, options.clock, () =>
      standInScopeOf(store, options.config.namespace),
    );
  }

  /**
   * The scope of the installed stand-in, as far as this replica has seen as leader. Null if the stand-in is off or missing, or if any API
   * server's Lease cache is frozen, which disables the stand-in there. One is enough, because a thief can choose its API server.
   */
  get activeScope(): StandInScope | null {
    const { config, heartbeat } = this.#options;
    return config.standIn && !heartbeat?.frozenViews.length ? this.#installed : null;
  }

  /** The scope that the policies ask for, whatever is installed. */
  get desiredScope(): StandInScope {
    return this.#scope.read().value;
  }

  /** Whether a dry run can ask the installed stand-in for an API server's cached heartbeat. */
  get supportsCacheProbe(): boolean {
    return this.#installed !== null && this.#answersProbe;
  }

  /** Lets the validations be written. Call it once the webhook is registered and all policies are known. */
  enable(): void {
    this.#isEnabled = true;
    this.#mayHaveChanged = true;
    this.wake();
  }

  wake(): void {
    this.#loop?.wake();
  }

  run(term: Term): Promise<void> {
    this.#running = this.#running.then(() => this.#runTerm(term));
    return this.#running;
  }

  /**
   * After the term, deletes the objects that this process has created, bindings first, and makes the other policies validate nothing.
   * @throws KubeError
   */
  async remove(signal: AbortSignal): Promise<void> {
    // A write that is still under way would undo this cleanup.
    await Promise.race([this.#running, untilAborted(signal)]);
    // A process that was never allowed to read the objects has created none.
    const hasApplied = [...this.#reconcilers.values()].some(({ applied }) => applied !== null);
    if (!hasApplied) return;
    const conditions = { signal, writeTimeoutMs: () => defaultRequestTimeoutMs, mayCreate: false };
    for (const object of noOpStandInObjects.toReversed()) {
      const reconciler = this.#reconcilerOf(object);
      const isRemoved = await reconciler.remove((stored) => reconciler.isCreator(stored), signal);
      if (!isRemoved && isAdmissionPolicy(object)) await reconciler.keep(object, conditions);
    }
  }

  async #runTerm(term: Term): Promise<void> {
    this.#resyncedAt = -Infinity;
    this.#answersProbe = false;
    this.#termStartedAt = this.#options.clock.monotonicMs();
    this.#loop = new Loop({
      check: () => this.#check(term),
      onError: (error, retryInMs) => this.#failed(error, retryInMs),
      retryAfterMs: (error) => {
        // A policy change cannot fix a missing permission or API, so it triggers no retry.
        if (isNotServed(error) || isKubeError(error, 'forbidden')) return slowRetryMs;
        return error instanceof KubeError ? error.retryAfterMs : 0;
      },
      sleep: this.#options.sleep,
    });
    await this.#loop.run(term.signal);
    this.#loop = null;
    await this.#watch([]);
  }

  async #check(term: Term): Promise<number> {
    const { config, controls, client, clock, identity } = this.#options;
    const isWanted = config.standIn && !controls.isTurnedOff;
    if (!config.generatePolicies && !isWanted) return resyncMs;
    const isWaiting = config.generatePolicies && isWanted && !this.#isEnabled;
    const waitsMs = this.#termStartedAt + enabledWithinMs - clock.monotonicMs();
    if (isWaiting && waitsMs > 0) return waitsMs;
    this.#resyncIfDue();
    if (isWaiting || !config.generatePolicies) return this.#readWithoutWriting(term);
    try {
      identity.username ??= await readOwnUsername(client, term.signal);
      const scope = isWanted ? this.#scope.read() : null;
      const desired = scope ? this.#objectsFor(scope.value, identity.username) : noOpStandInPolicies;
      const waitMs = await this.#keepAll(desired, term);
      if (scope && this.#isComplete && waitMs === Infinity) this.#noteWritten(scope.value);
      else this.#installed = objectsValidateNothing(desired) ? null : await this.#readInstalled(term);
      if (this.#options.isStandalone && this.#isComplete) await this.#createAnchors(term);
      await this.#watch(desired);
      return Math.min(waitMs, scope?.dueInMs ?? Infinity, resyncMs);
    } catch (error) {
      this.#installed = null;
      this.#mayHaveChanged = true;
      // Logged and not thrown, so that there is no backoff: the next change of a policy may fix the objects, and is written at once.
      if (!isKubeError(error, 'invalid')) throw error;
      this.#warn('switch not written', { reason: messageOf(error) });
      return slowRetryMs;
    }
  }

  /** Only reads the objects, where somebody else manages them, or until they may be written. */
  async #readWithoutWriting(term: Term): Promise<number> {
    if (!this.#mayHaveChanged) return resyncMs;
    try {
      await this.#readBindings(standInTheftObjects, term);
      this.#installed = await this.#readInstalled(term);
      await this.#watch(standInTheftObjects);
      return resyncMs;
    } catch (error) {
      this.#installed = null;
      this.#mayHaveChanged = true;
      throw error;
    }
  }

  /** Finds the bindings to leave alone: all of them, except that a standalone process keeps those that no installation has applied. */
  async #readBindings(objects: readonly AdmissionObject[], { signal }: Term): Promise<void> {
    this.#mayHaveChanged = false;
    this.#readOnly.clear();
    for (const binding of objects.filter(isBinding)) {
      const stored = await this.#reconcilerOf(binding).read(signal);
      const isOwn = stored === null || isReconciled(stored, ['spec', 'policyName']);
      if (this.#options.isStandalone && isOwn) continue;
      this.#readOnly.set(kindSlashNameOf(binding), stored && isBinding(stored) ? stored : null);
    }
  }

  /** Records the scope that has just been written as the installed one. The binding of the manifests may select fewer namespaces than it covers. */
  #noteWritten(scope: StandInScope): void {
    const { namespace } = this.#options.config;
    const [binding] = standInTheftObjects.flatMap((each) => this.#readOnly.get(kindSlashNameOf(each)) ?? []);
    const selector = binding?.spec?.matchResources?.namespaceSelector ?? {};
    this.#answersProbe = !binding || selectsNamespace(binding, namespace);
    if (!binding) this.#installed = scope;
    else this.#installed = enforcesStandIn(binding.spec ?? {}, namespace) ? { ...scope, selector } : null;
  }

  async #readInstalled({ signal }: Term): Promise<StandInScope | null> {
    const objects = await Promise.all(
      standInTheftObjects.map(
        async (object) =>
          this.#readOnly.get(kindSlashNameOf(object)) ?? this.#reconcilerOf(object).read(signal),
      ),
    );
    this.#answersProbe = objects.some(
      (each) => each !== null && isAdmissionPolicy(each) && answersHeartbeatQuestion(each),
    );
    return installedStandInScope(objects, this.#options.config.namespace);
  }

  /** The desired objects. They are cached, because passes are far more frequent than changes of the scope. */
  #objectsFor(scope: StandInScope, username: string): readonly AdmissionObject[] {
    const ownNamespace = this.#options.config.namespace;
    const frozenViews = this.#options.heartbeat?.frozenViews ?? [];
    const views = JSON.stringify(frozenViews);
    if (this.#built?.scope !== scope || this.#built.views !== views)
      this.#built = { scope, views, objects: standInObjects({ scope, ownNamespace, username, frozenViews }) };
    return this.#built.objects;
  }

  #resyncIfDue(): void {
    const now = this.#options.clock.monotonicMs();
    if (now - this.#resyncedAt < resyncMs) return;
    this.#resyncedAt = now;
    this.#mayHaveChanged = true;
    for (const reconciler of this.#reconcilers.values()) reconciler.invalidate();
  }

  /**
   * Creates or restores the desired objects. Resolves to Infinity or, if somebody else keeps changing an object, to the delay before it is
   * restored again.
   */
  async #keepAll(desired: readonly AdmissionObject[], term: Term): Promise<number> {
    const { isStandalone, logger } = this.#options;
    const validatesNothing = objectsValidateNothing(desired);
    const conditions = { ...leaderWriteOptions(term), mayCreate: isStandalone && !validatesNothing };
    const written: string[] = [];
    const missing: string[] = [];
    let waitMs = Infinity;
    for (const object of desired) {
      const name = kindSlashNameOf(object);
      if (isBinding(object) && this.#mayHaveChanged) await this.#readBindings(desired, term);
      if (this.#readOnly.get(name) === null && !validatesNothing) missing.push(name);
      if (this.#readOnly.has(name)) continue;
      const result = await this.#reconcilerOf(object).keep(object, conditions);
      if (result.kind === 'missing') {
        if (!validatesNothing) missing.push(name);
      } else if (result.kind === 'contested') waitMs = Math.min(waitMs, result.waitMs);
      else if (result.wasEdited) logger.warn({ object: name, changed: result.changed }, 'switch put back');
      else if (result.changed.length > 0) written.push(name);
    }
    if (written.length > 0) logger.info({ written }, 'switch written');
    this.#isComplete = missing.length === 0 && !validatesNothing;
    if (missing.length > 0) this.#warn('switch missing', { missing, reason: missingReason() });
    else if (validatesNothing) this.#lastWarning = null;
    else this.#warnIfMisplaced();
    return waitMs;
  }

  /** Warns if a binding looks for the heartbeat in another namespace. */
  #warnIfMisplaced(): void {
    const { namespace } = this.#options.config;
    const missing = [...this.#readOnly.values()].flatMap((binding) =>
      binding && foreignNamespaceOf(binding, namespace) !== null ? kindSlashNameOf(binding) : [],
    );
    const reason = `it was installed for another namespace, and never wakes: ${moveAdvice(namespace)}`;
    if (missing.length === 0) this.#lastWarning = null;
    else this.#warn('switch missing', { missing, reason });
  }

  /**
   * Creates the no-op admission policies that keep API servers watching Leases (anchors.ts). They stay when this process deletes the
   * stand-in, or later admission policies could see stale Leases.
   */
  async #createAnchors(term: Term): Promise<void> {
    const conditions = { ...leaderWriteOptions(term), mayCreate: true };
    for (const object of [...anchorObjects('Validating'), ...anchorObjects('Mutating')]) {
      try {
        await this.#reconcilerOf(object).keep(object, conditions);
      } catch (error) {
        // Kubernetes before 1.36 has no MutatingAdmissionPolicies.
        if (!isNotServed(error)) throw error;
      }
    }
  }

  #reconcilerOf(object: AdmissionObject): ObjectReconciler<AdmissionObject> {
    const key = kindSlashNameOf(object);
    const { client, clock } = this.#options;
    return this.#reconcilers.getOrInsertComputed(
      key,
      () => new ObjectReconciler({ client, clock, place: admissionObjectPlaceOf(object), drift: specDrift }),
    );
  }

  /** Watches these objects, and no others. */
  async #watch(objects: readonly AdmissionObject[]): Promise<void> {
    const wanted = new Map(objects.map((each) => [kindSlashNameOf(each), each]));
    for (const [key, object] of wanted)
      this.#watches.getOrInsertComputed(key, () => this.#startWatch(object));
    const unwanted = [...this.#watches].filter(([key]) => !wanted.has(key));
    for (const [key] of unwanted) this.#watches.delete(key);
    await Promise.all(unwanted.map(([, watch]) => watch.stop()));
  }

  #startWatch(object: AdmissionObject): Watch<AdmissionObject> {
    const { client, logger } = this.#options;
    // RBAC with `resourceNames` allows a list or watch only for a single name.
    const { name, ...collection } = admissionObjectPlaceOf(object);
    const resource = { ...collection, fieldSelector: `metadata.name=${name}` };
    const sink = handlerForAnyChange(
      () => {
        this.#reconcilerOf(object).invalidate();
        this.#mayHaveChanged = true;
        this.wake();
      },
      ({ message: reason }, retryInMs) =>
        logger.warn({ object: kindSlashNameOf(object), reason, retryInMs }, 'watch of the switch lost'),
    );
    const watch = new Watch(client, resource, sink, this.#options);
    watch.start();
    return watch;
  }

  #failed(error: unknown, retryInMs: number): void {
    const reason = messageOf(error);
    if (isNotServed(error)) this.#warn('switch not available', { reason: unservedReason });
    else if (isKubeError(error, 'forbidden')) this.#warn('switch not written', { reason });
    else this.#options.logger.warn({ reason, retryInMs }, 'switch not written');
  }

  #warn(message: string, fields: Readonly<Record<string, unknown>>): void {
    const warning = JSON.stringify({ message, fields });
    if (this.#lastWarning === warning) return;
    this.#lastWarning = warning;
    this.#options.logger.warn(fields, message);
  }
}

const missingReason = (): string =>
  `they have been deleted, or are yet to be applied: ${reinstallAdvice()} to have the API server stand in while lockwarden is down, or serve with --stand-in=false`;
const unservedReason =
  'the API server has no ValidatingAdmissionPolicies (Kubernetes 1.30 has): while lockwarden is down, nothing stands in for it';
