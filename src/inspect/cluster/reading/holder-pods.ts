/** Finds the pods that hold locks, with as few requests as possible. */
import type { KubeClient } from '../../../kube-client/client.ts';
import { KubeError, resultOrKubeError, nullOnKubeError } from '../../../kube-client/errors.ts';
import type { Pod } from '../../../kube-client/objects.ts';
import type { ResourceCollection } from '../../../kube-client/paths.ts';
import { pods as allPods } from '../../../kube-client/resources.ts';
import { readPodByName, unfinishedPods } from '../../../kube-client/pod-reports.ts';
import { parseWatchedObject, type WatchedResource } from '../../../kube-client/resource.ts';
import { guessPodNames } from '../../../core/holder/holder-pod.ts';
import { emptyLockMemory } from '../../../core/memory/lock-memory.ts';
import { parseLockRef } from '../../../core/lock.ts';
import type { Interval } from '../../../core/time/time.ts';
import { setInLruMap } from '../../../general/lru.ts';
import type { LockHistoryStore } from '../../locks/lock-store.ts';
import { forEachListed, type ReadScope } from './read.ts';
import { holderAtTime, type HolderPodClues } from '../snapshot/pods/holder.ts';
import { PodIndex } from '../snapshot/pods/pod-index.ts';
import { WorkloadPodStore } from '../snapshot/pods/workloads.ts';
import type { HolderPodFinder } from '../../../core/locks/durationless-holders.ts';

const runningPods = { ...allPods, metadataOnly: true, fieldSelector: unfinishedPods };

/**
 * LIMIT: the pods of a workload that are read one by one to find a holder named after its node. A larger workload is usually a DaemonSet,
 * and listing the node's pods is cheaper.
 */
const replicasMax = 10;
/** LIMIT: the requests for holders named after nodes, which are sent in turn. Further holders are shown by their identity only. */
const requestsMax = 200;
/** LIMIT: two guessed names for each node of the largest cluster. */
const askedMax = 10_000;

interface PodList {
  readonly index: PodIndex;
  readonly workloads: WorkloadPodStore;
  /** What was listed, so that a watch can follow the same list. */
  readonly resource: WatchedResource<Pod> & ResourceCollection<Pod>;
  /**
   * The nodes whose pods were listed. Each key also has the uid of the workload's last pod, so that a watching command asks again only
   * after the workload has changed.
   */
  readonly askedNodes: Map<string, true>;
}

const noPods = new PodIndex([]);

export class HolderPodLoader {
  /** Null if pods could not be listed. */
  listed: PodList | null = null;
  isWatched = false;
  /** Why pods could not be listed. Set only if that leaves unknown whether some holder's pod runs. */
  error: KubeError | null = null;
  /** The result of each list, so that none is repeated. By namespace, with null for all. */
  readonly #tried = new Map<string | null, PodList | KubeError>();

  get index(): PodIndex {
    return this.listed?.index ?? noPods;
  }

  get workloads(): WorkloadPodStore | null {
    return this.listed?.workloads ?? null;
  }

  /** Lists the pods of the command's namespace, then those of all namespaces if a holder was not found, but not for a team. */
  async find(scope: ReadScope, holders: readonly HolderPodClues[]): Promise<void> {
    const own = await this.#list(scope.client, scope.namespace);
    if (own instanceof KubeError) {
      this.error = own;
      return;
    }
    this.listed ??= own;
    await this.readNodes(scope, holders);
    if (scope.isOfTeam === true) return;
    const missing =
      this.index.namespaces === null ? [] : holders.filter((each) => this.#mayBeElsewhere(each));
    if (missing.length === 0) return;
    const all = await this.#list(scope.client, null);
    if (!(all instanceof KubeError)) await this.readNodes(scope, holders, all);
    const { index } = all instanceof KubeError ? own : all;
    // If neither list points to a pod, these holders may be no pods at all. Then neither warn of a failed list, nor watch all namespaces.
    if (missing.every((each) => index.resolve(each) === null && own.index.resolve(each) === null)) return;
    if (all instanceof KubeError) this.error = all;
    else this.listed = all;
  }

  /** Reads the nodes of the pods that may be holders named after a node. The list has only metadata, so that takes further requests. */
  async readNodes(
    { client }: ReadScope,
    holders: readonly HolderPodClues[],
    list = this.listed,
  ): Promise<void> {
    if (list !== null) await nullOnKubeError(this.#readNodes(client, holders, list));
  }

  /** Returns a function that finds the pod of a present or earlier holder, for a diagnosis. */
  finder(locks: LockHistoryStore, now: Interval | null): HolderPodFinder {
    return (lock, identity, heldMs) =>
      this.index.resolve(namedHolderClues(locks, { lock, identity, heldMs }, now));
  }

  #mayBeElsewhere(holder: HolderPodClues): boolean {
    const pod = this.index.resolve(holder);
    return pod === null ? guessPodNames(holder.identity).length > 0 : pod.state === 'unknown';
  }

  async #readNodes(
    client: KubeClient,
    holders: readonly HolderPodClues[],
    { index, resource, askedNodes }: PodList,
  ): Promise<void> {
    let requests = 0;
    for (const holder of holders) {
      if (requests >= requestsMax) return;
      const pods = index.withUnreadNode(holder);
      const isFew = pods.length <= replicasMax;
      for (const pod of isFew ? pods : []) {
        requests += 1;
        const read = parseWatchedObject<Pod>(await readPodByName(client, pod));
        if (read !== null) index.complete(read);
      }
      for (const node of isFew ? [] : nodeNamesIn(holder.identity)) {
        const question = `${node} ${pods.at(-1)?.uid ?? ''}`;
        if (askedNodes.has(question)) continue;
        requests += 1;
        setInLruMap(askedNodes, question, true, askedMax);
        const onNode = { ...allPods, namespace: resource.namespace, fieldSelector: `spec.nodeName=${node}` };
        await forEachListed(client, onNode, (pod) => index.complete(pod));
      }
    }
  }

  async #list(client: KubeClient, namespace: string | null): Promise<PodList | KubeError> {
    const result = this.#tried.get(namespace) ?? (await resultOrKubeError(listPods(client, namespace)));
    this.#tried.set(namespace, result);
    return result;
  }
}

async function listPods(client: KubeClient, namespace: string | null): Promise<PodList> {
  const index = new PodIndex(namespace === null ? null : [namespace]);
  const workloads = new WorkloadPodStore();
  const resource = { ...runningPods, namespace };
  await forEachListed(client, resource, (pod) => {
    index.put(pod);
    workloads.put(pod);
  });
  return { index, workloads, resource, askedNodes: new Map() };
}

/** The clues to the pod of a holder that a log line or an Event mentions. The lock may have been deleted since. */
export function namedHolderClues(
  locks: LockHistoryStore,
  named: { readonly lock: string; readonly identity: string; readonly heldMs: number },
  now: Interval | null,
): HolderPodClues {
  const lock = parseLockRef(named.lock);
  return holderAtTime(
    locks.get(lock) ?? { lock, memory: emptyLockMemory },
    named.identity,
    named.heldMs,
    now,
  );
}

/** The node names that an identity may contain. It is `NODE`, `NODE_SUFFIX` or `NODE-SUFFIX`. */
function nodeNamesIn(identity: string): readonly string[] {
  const [host = ''] = /^[-.a-z0-9]{1,253}/.exec(identity) ?? [];
  return [host, host.slice(0, Math.max(0, host.lastIndexOf('-')))].filter((each) => each !== '');
}
