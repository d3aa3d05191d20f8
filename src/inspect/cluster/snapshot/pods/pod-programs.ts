/** Groups pods by the names of their workloads, and finds the workload that a lock is named after. Pure. */
import type { Pod } from '../../../../kube-client/objects.ts';
import { timestampToUnixMs } from '../../../../kube-client/unix-ms.ts';
import type { PodRef } from '../../../../core/facts.ts';
import { workloadOf } from '../../../../core/holder/pod-names.ts';

export interface IndexedPod extends PodRef {
  /** The name without the suffix in which the pods of one workload differ. */
  readonly program: string;
  /** When the pod was created. Null for a static pod, because the age of its mirror Pod says nothing about the process. */
  readonly createdMs: number | null;
  /**
   * The name of the pod's node. Empty unless the pod's processes can know the name, by hostNetwork or the downward API. Null if the spec
   * has not been read.
   */
  readonly node: string | null;
}

/** Extracts what the index keeps of a pod. `object` is the whole Pod, or only its metadata. */
export function toIndexedPod({ namespace, name, uid }: PodRef, object: Pod = {}): IndexedPod {
  const owner = object.metadata?.ownerReferences?.find(({ kind }) => kind === 'Node');
  const suffix = `-${owner?.name ?? ''}`;
  return {
    namespace,
    name,
    uid,
    program: name.endsWith(suffix) ? name.slice(0, -suffix.length) : (workloadOf(name)?.name ?? name),
    createdMs: owner === undefined ? timestampToUnixMs(object.metadata?.creationTimestamp) : null,
    node: knownNodeOf(object),
  };
}

function knownNodeOf({ spec }: Pod): string | null {
  if (!spec?.nodeName) return null;
  const hasNodeVariable = (spec.containers ?? [])
    .flatMap((container) => container.env ?? [])
    .some((variable) => variable.valueFrom?.fieldRef?.fieldPath === 'spec.nodeName');
  return hasNodeVariable || spec.hostNetwork === true ? spec.nodeName : '';
}

/** Words that matching ignores, because unrelated programs share them. */
const commonWords = new Set(
  'agent app controller election k8s kube leader lease lock main manager node operator server'.split(' '),
);

export class PodsByWorkloadName {
  /** The pods by workload, and then by `NAMESPACE/NAME`. */
  readonly #pods = new Map<string, Map<string, IndexedPod>>();
  /** The workloads whose names have each word. It saves comparing a lock's name with every workload. */
  readonly #byWord = new Map<string, Set<string>>();

  put(pod: IndexedPod): void {
    const { program } = pod;
    if (!this.#pods.has(program))
      for (const word of distinctiveWords(program)) this.#byWord.getOrInsert(word, new Set()).add(program);
    this.#pods.getOrInsertComputed(program, () => new Map()).set(keyOf(pod), pod);
  }

  remove(pod: IndexedPod): void {
    const pods = this.#pods.get(pod.program);
    pods?.delete(keyOf(pod));
    if (pods?.size !== 0) return;
    this.#pods.delete(pod.program);
    for (const word of distinctiveWords(pod.program)) {
      const programs = this.#byWord.get(word);
      programs?.delete(pod.program);
      if (programs?.size === 0) this.#byWord.delete(word);
    }
  }

  of(program: string): readonly IndexedPod[] {
    return [...(this.#pods.get(program)?.values() ?? [])];
  }

  /** The pods of the workloads that best match one of `names`. */
  namedLike(names: readonly string[]): readonly IndexedPod[] {
    const programs = new Set(
      names.flatMap(distinctiveWords).flatMap((word) => [...(this.#byWord.get(word) ?? [])]),
    );
    const byFit = Map.groupBy(programs, (program) => Math.max(...names.map((name) => fitOf(program, name))));
    byFit.delete(0);
    return (byFit.get(Math.max(...byFit.keys())) ?? []).flatMap((program) => this.of(program));
  }
}

/** Scores how well a workload's name fits another name: the shorter one's length if the other contains it, else 0. */
function fitOf(program: string, name: string): number {
  const ofProgram = `-${wordsOf(program).join('-')}-`;
  const ofName = `-${wordsOf(name).join('-')}-`;
  if (ofProgram.includes(ofName)) return distinctiveWords(name).length > 0 ? ofName.length : 0;
  // The lock `NAME-operator` must not match the workload `NAME` that the operator manages.
  return ofName.includes(ofProgram) && !ofName.includes(`${ofProgram}operator-`) ? ofProgram.length : 0;
}

function wordsOf(name: string): readonly string[] {
  return name.toLowerCase().match(/[a-z0-9]+/g) ?? [];
}

function distinctiveWords(name: string): readonly string[] {
  return wordsOf(name).filter((word) => !commonWords.has(word));
}

function keyOf({ namespace, name }: PodRef): string {
  return `${namespace}/${name}`;
}
