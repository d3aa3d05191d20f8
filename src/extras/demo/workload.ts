/** The candidates for one lock. Nothing else in the demo runs pods, so this runs a process for each pod, and replaces deleted pods. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeClient } from '../../kube-client/client.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import { get, patch, remove } from '../../kube-client/requests.ts';
import { pods } from '../../kube-client/resources.ts';
import type { ControlPlane } from '../../sandbox/control-plane.ts';
import { createPodWithKubeconfig, reportPodRunning } from './cluster.ts';
import { CandidateProcess, type CandidateOptions } from '../../sandbox/candidate-process.ts';

type Template = Omit<CandidateOptions, 'identity' | 'kubeconfig'>;

/** LIMIT: how often the candidates and their pods are checked. Users do not notice so short a wait, even if it delays the shutdown. */
const pollMs = 500;

/** Keeps a deleted pod until its process has ended, as a kubelet does. A renewal after the pod's end would show that its holder lives on. */
const processFinalizer = 'lockwarden.dev/demo-process';

export class DemoWorkload {
  readonly #plane: ControlPlane;
  readonly #admin: KubeClient;
  readonly #template: Template;
  readonly #processes = new Map<CandidateOptions, CandidateProcess>();
  #podCount = 0;

  constructor(plane: ControlPlane, admin: KubeClient, template: Template) {
    this.#plane = plane;
    this.#admin = admin;
    this.#template = template;
  }

  /** Starts a candidate in a pod with a new name. With the name of a deleted leader, it would take that leader's lock for its own. */
  async addPod(signal: AbortSignal): Promise<CandidateProcess> {
    const { namespace, name: account } = this.#template;
    const name = `${account}-${this.#podCount++}`;
    const pod = await createPodWithKubeconfig(this.#plane, this.#admin, { namespace, name, account, signal });
    await this.#setFinalizers(name, [processFinalizer]);
    await reportPodRunning(this.#admin, name, { namespace });
    return this.#start({ ...this.#template, ...pod });
  }

  /** Deletes all pods, and starts `count` new ones. */
  async replacePods(count: number, signal: AbortSignal): Promise<readonly CandidateProcess[]> {
    for (const options of this.#processes.keys()) {
      await this.#end(options);
      const place = { ...pods, namespace: options.namespace, name: options.identity };
      await remove(this.#admin, place).catch(nullOnErrorKind('not-found'));
    }
    const started: CandidateProcess[] = [];
    while (started.length < count) started.push(await this.addPod(signal));
    return started;
  }

  /** Restarts candidates that exit after losing the lock, and replaces those whose pod is deleted. */
  async supervise(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      for (const [options, candidate] of this.#processes) {
        const pod = await get(this.#admin, { ...pods, namespace: options.namespace, name: options.identity });
        if (pod === null || pod.metadata?.deletionTimestamp != null) {
          await this.#end(options);
          // This fails if the user deletes the whole namespace, which must not end the demo.
          await this.addPod(signal).catch(() => undefined);
        } else if (candidate.hasEnded && pod.status?.phase === 'Running') this.#start(options);
      }
      await sleep(pollMs);
    }
  }

  async kill(): Promise<void> {
    await Promise.all([...this.#processes.values()].map((each) => each.kill()));
  }

  /** Kills a pod's process, and lets the pod go. */
  async #end(options: CandidateOptions): Promise<void> {
    await this.#processes.get(options)?.kill();
    await this.#setFinalizers(options.identity, []).catch(nullOnErrorKind('not-found'));
    this.#processes.delete(options);
  }

  async #setFinalizers(name: string, finalizers: readonly string[]): Promise<void> {
    const { namespace } = this.#template;
    await patch(this.#admin, { ...pods, namespace, name }, { metadata: { finalizers } });
  }

  #start(options: CandidateOptions): CandidateProcess {
    const candidate = new CandidateProcess(options);
    this.#processes.set(options, candidate);
    return candidate;
  }
}
