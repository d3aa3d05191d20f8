/**
 * Creates the namespaces that policy tests need on a real cluster, and deletes them when the test run ends. Namespaces that the run did not
 * create are neither changed nor deleted.
 */
import { isDeepStrictEqual } from 'node:util';
import { isKubeErrorOfKind, KubeError } from '../../../kube-client/errors.ts';
import type { Namespace } from '../../../kube-client/objects.ts';
import { objectPath } from '../../../kube-client/paths.ts';
import { create, patch, update } from '../../../kube-client/requests.ts';
import { labelsOf } from '../../../kube-client/resource.ts';
import { namespaces, serviceAccounts } from '../../../kube-client/resources.ts';
import { pollUntil } from '../../../runtime/until.ts';
import { describeLock } from '../../../core/lock.ts';
import type { Labels } from '../../../policy/selector.ts';
import { joinAsEnglishList } from '../../../text/print/words.ts';
import { CreatedObjectTracker } from './created.ts';
import { testSetupError, type TestClusterConnection } from './session.ts';

/** The annotation on namespaces that policy tests create, by which a later test run recognises them. */
const ownAnnotation = 'lockwarden.dev/test';
/**
 * LIMIT: the longest wait for a terminating namespace to disappear. The namespace controller takes some seconds to remove one, and the
 * previous test run may have left dozens.
 */
const terminationMs = 120_000;
/**
 * LIMIT: if a deleted namespace still has no status conditions after this time, the cluster is assumed to have no namespace controller.
 * That controller starts its work after five seconds, and reports its progress in conditions.
 */
const unattendedMs = 10_000;

export class TestNamespaces {
  readonly #session: TestClusterConnection;
  readonly #created: CreatedObjectTracker;
  /** The namespaces that this test run has created, each with its current labels. */
  readonly #own = new Map<string, Labels>();

  constructor(session: TestClusterConnection) {
    this.#session = session;
    this.#created = new CreatedObjectTracker(session.admin);
  }

  /**
   * The labels that a namespace will have while a test suite runs: those that the suite asks for, or the actual labels if the namespace
   * existed before the test run.
   *
   * @throws LockwardenError if an existing namespace lacks a label in `wanted`, or if relabelling would affect locks that the tests did not
   * create
   */
  async labelsDuringSuite(name: string, wanted: Labels): Promise<Labels> {
    if (this.#own.has(name)) {
      const others = isDeepStrictEqual(this.#own.get(name), wanted) ? '' : await this.#otherLocksIn(name);
      if (others === '') return wanted;
      throw testSetupError(
        `other labels on the namespace \`${name}\` could change the policies of ${others}`,
      );
    }
    const object = await this.#session.get({ ...namespaces, name });
    if (object === null || isTerminating(object)) return wanted;
    const labels = labelsOf(object);
    for (const [key, value] of Object.entries(wanted))
      if (labels[key] !== value)
        throw testSetupError(
          `the namespace \`${name}\` already exists, without the suite’s label ${key}=${value}`,
        );
    return labels;
  }

  /**
   * Creates a namespace for a test suite, or relabels it if an earlier suite of this run created it. Resolves to true if watch caches may
   * still hold older labels of the namespace, so that the caller must wait.
   */
  async provide(name: string, labels: Labels): Promise<boolean> {
    const earlier = this.#own.get(name);
    if (earlier === undefined) return this.#createIfAbsent(name, labels);
    if (isDeepStrictEqual(earlier, labels)) return false;
    const removed = Object.fromEntries(Object.keys(earlier).map((key) => [key, null]));
    await patch(
      this.#session.admin,
      { ...namespaces, name },
      { metadata: { labels: { ...removed, ...labels } } },
    );
    this.#own.set(name, labels);
    return true;
  }

  /**
   * Deletes the namespaces that this test run has created, except those that contain a lock which the tests did not create. Returns
   * descriptions of the namespaces that remain.
   */
  async removeAll(): Promise<readonly string[]> {
    const kept: string[] = [];
    for (const name of this.#own.keys()) {
      const others = await this.#otherLocksIn(name).catch((error: unknown) => {
        if (!(error instanceof KubeError)) throw error;
        return `locks that cannot be listed: ${error.message}`;
      });
      if (others === '') continue;
      const path = objectPath({ ...namespaces, name });
      this.#created.untrack(path);
      kept.push(`${path}, because of ${others}`);
    }
    return [...kept, ...(await this.#created.removeAll())];
  }

  /** Creates a namespace unless it exists. If it is terminating, waits until it is gone, recreates it, and resolves to true. */
  async #createIfAbsent(name: string, labels: Labels): Promise<boolean> {
    const place = { ...namespaces, name };
    const object = await this.#session.get(place);
    if (object !== null && !isTerminating(object)) return false;
    if (object !== null) await this.#untilGone(name);
    const body = { metadata: { name, labels, annotations: { [ownAnnotation]: 'true' } } };
    await this.#created.create(objectPath(place), () => create(this.#session.admin, namespaces, body));
    this.#own.set(name, labels);
    return object !== null;
  }

  async #otherLocksIn(name: string): Promise<string> {
    return joinAsEnglishList((await this.#session.otherLocksIn(name)).map(describeLock));
  }

  async #untilGone(name: string): Promise<void> {
    const isGone = async (): Promise<true | null> => {
      const object = await this.#session.get({ ...namespaces, name });
      if (object === null) return true;
      if (await this.#isAbandoned(name, object)) await this.#finalize(name, object);
      return null;
    };
    const what = `the terminating namespace \`${name}\` is gone`;
    await pollUntil(isGone, { what, timeoutMs: terminationMs, signal: this.#session.signal });
  }

  /**
   * Whether a namespace left by an earlier test run is stuck in Terminating because the cluster has no controllers, as in a bare embedded
   * control plane. Controllers would have created the ServiceAccount `default` in the namespace, or set conditions on its deletion.
   */
  async #isAbandoned(name: string, { metadata, status }: Namespace): Promise<boolean> {
    const deletedMs = Date.parse(metadata?.deletionTimestamp ?? '');
    return (
      (metadata?.annotations?.[ownAnnotation] ?? '') !== '' &&
      (status?.conditions ?? []).length === 0 &&
      this.#session.nowMs() - deletedMs > unattendedMs &&
      (await this.#session.get({ ...serviceAccounts, namespace: name, name: 'default' })) === null
    );
  }

  async #finalize(name: string, object: Namespace): Promise<void> {
    const finalizers = (object.spec?.finalizers ?? []).filter((each) => each !== 'kubernetes');
    const body = { ...object, spec: { finalizers } };
    try {
      await update(this.#session.admin, { ...namespaces, name, subresource: 'finalize' }, body);
    } catch (error) {
      if (!isKubeErrorOfKind(error, 'conflict') && !isKubeErrorOfKind(error, 'not-found')) throw error;
    }
  }
}

export function isTerminating(namespace: Namespace): boolean {
  return namespace.metadata?.deletionTimestamp != null;
}
