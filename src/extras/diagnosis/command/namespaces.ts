/** Reads the pods and Events of namespaces as evidence, each at most once. */
import type { KubeClient } from '../../../kube-client/client.ts';
import { listPages } from '../../../kube-client/list.ts';
import type { Pod } from '../../../kube-client/objects.ts';
import { collectionPath, type ResourceCollection } from '../../../kube-client/paths.ts';
import type { WatchedObject } from '../../../kube-client/resource.ts';
import { coreEvents, pods } from '../../../kube-client/resources.ts';
import { addEventEvidence, addSharingEvidence } from '../findings/event-facts.ts';
import type { DiagnosisEvidence } from '../../diagnosis/evidence/evidence.ts';
import { lifecycleFactsOfPod } from '../../diagnosis/evidence/pod-facts.ts';
import { forEachListed } from '../../../inspect/cluster/reading/read.ts';
import { deletionInEvent, type AllowedDeletion } from './deleters.ts';
import { sketchPod, type PodSketch } from './likely-pods.ts';
import { resultOrKubeError } from '../../../kube-client/errors.ts';
import { namespacedPodName } from '../../../kube-client/pod-workloads.ts';

/** LIMIT: the timeout for listing all pods. It suffices for tens of thousands, and leaves the rest of a minute for logs. */
const listMaxMs = 15_000;

export class NamespaceReader {
  /** The pods read so far, by `NAMESPACE/NAME`. */
  readonly pods = new Map<string, Pod>();
  /** The deletions of held locks in the Events read so far. */
  readonly deletions: AllowedDeletion[] = [];
  readonly #client: KubeClient;
  readonly #evidence: DiagnosisEvidence;
  readonly #askedPaths = new Set<string>();
  /** For each namespace whose pods were listed, the uids of the pods that are not being deleted. */
  readonly #staying = new Map<string, ReadonlySet<string>>();

  constructor(client: KubeClient, evidence: DiagnosisEvidence) {
    this.#client = client;
    this.#evidence = evidence;
  }

  /** Lists the pods of a namespace, and adds their lifecycles to the evidence. @throws KubeError */
  async readPods(namespace: string, nowMs: number): Promise<void> {
    const resource = { ...pods, namespace };
    if (!this.#markIfUnread(resource)) return;
    const staying = new Set<string>();
    await forEachListed(this.#client, resource, ({ uid, object }) => {
      this.pods.set(namespacedPodName(object), object);
      this.#evidence.facts.push(...lifecycleFactsOfPod(object, nowMs));
      if (object.metadata?.deletionTimestamp == null) staying.add(uid);
    });
    this.#staying.set(namespace, staying);
  }

  hasListed(namespace: string): boolean {
    return this.#staying.has(namespace);
  }

  /** The pods read so far and, with `isAll`, the unfinished pods of all other namespaces. */
  async sketchPods(isAll: boolean): Promise<{ sketches: readonly PodSketch[]; caveats: readonly string[] }> {
    const sketches = [...this.pods.values()].map(sketchPod);
    if (!isAll) return { sketches, caveats: [] };
    const add = (page: readonly WatchedObject<Pod>[]): void => {
      for (const { object } of page)
        if (!this.pods.has(namespacedPodName(object))) sketches.push(sketchPod(object));
    };
    const unfinished = { ...pods, fieldSelector: 'status.phase!=Succeeded,status.phase!=Failed' };
    const error = await resultOrKubeError(
      listPages(this.#client, unfinished, add, AbortSignal.timeout(listMaxMs)),
    );
    if (error === undefined) return { sketches, caveats: [] };
    const why = error.kind === 'aborted' ? 'listing all pods took too long; name a namespace' : error.message;
    return { sketches, caveats: [`a program in a namespace without a lock may have been missed: ${why}`] };
  }

  /**
   * Adds the Events of a namespace to the evidence, or with a null `scope` those of all. Call this after `readPods`, because an Event
   * proves a pod's deletion only if that pod is known to be gone.
   *
   * @throws KubeError
   */
  async readEvents(scope: string | null): Promise<void> {
    const resource = { ...coreEvents, namespace: scope };
    if (!this.#markIfUnread(resource)) return;
    await forEachListed(this.#client, resource, ({ namespace, object }) => {
      const deletion = deletionInEvent(object);
      if (deletion !== null) this.deletions.push(deletion);
      addSharingEvidence(this.#evidence, object);
      addEventEvidence(
        this.#evidence,
        object,
        (uid) => uid !== '' && this.#staying.get(namespace)?.has(uid) === false,
      );
    });
  }

  /** Marks the collection as read, and says whether it was unread until now. */
  #markIfUnread(collection: ResourceCollection<unknown>): boolean {
    const path = collectionPath(collection);
    const isFirst = !this.#askedPaths.has(path);
    this.#askedPaths.add(path);
    return isFirst;
  }
}
