/** Runs a real candidate as a process, and does for it what a kubelet would: it reports the container's status and keeps its log. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { constants } from 'node:os';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import type { KubeClient } from '../../../../../src/kube-client/client.ts';
import { pollUntil } from '../../../../../src/runtime/until.ts';
import { mergePatch } from '../../../../integration/support/requests.ts';
import type { TestNamespace } from '../../../../support/identities.ts';

export type Library = 'client-go' | 'controller-runtime' | 'python';

export interface Programs {
  /** The binary of ../clients. */
  readonly leader: string;
  /** A Python that has the package `kubernetes`. */
  readonly python: string;
}

export interface PodOptions {
  readonly library: Library;
  readonly lock: string;
  readonly name: string;
  readonly flags?: readonly string[];
  /** The port of a proxy through which it reaches the API server. */
  readonly port?: number;
}

// In seconds: client-go's defaults.
export const lease = 15;
export const deadline = 10;
const retry = 2;

const patience = { timeoutMs: 120_000, signal: new AbortController().signal };
const script = fileURLToPath(new URL('../clients/leader.py', import.meta.url));

export class Pod {
  readonly name: string;
  /** As `kubectl logs --timestamps` prints them. */
  readonly lines: string[] = [];
  readonly path: string;
  readonly kubeconfig: string;
  readonly ended: Promise<unknown>;
  readonly #child: ChildProcess;

  /** The pod has a ServiceAccount of its own name, which must exist. */
  static async start(
    admin: KubeClient,
    namespace: TestNamespace,
    programs: Programs,
    options: PodOptions,
  ): Promise<Pod> {
    const { library, lock, name, flags = [], port } = options;
    const { kubeconfig } = await namespace.pod(name, name);
    if (port !== undefined)
      await writeFile(
        kubeconfig,
        (await readFile(kubeconfig, 'utf8')).replace(/(127\.0\.0\.1):\d+/, `$1:${port}`),
      );
    const path = `/api/v1/namespaces/${namespace.name}/pods/${name}`;
    const binding = { metadata: { name }, target: { name: 'kubelet' } };
    await admin.request({ method: 'POST', path: `${path}/binding`, body: binding });
    const report = (state: object): Promise<void> => {
      const container = { name: 'candidate', image: 'candidate', imageID: '', ready: false, restartCount: 0 };
      const containerStatuses = [{ ...container, state }];
      const write = () =>
        mergePatch(admin, `${path}/status`, { status: { phase: 'Running', containerStatuses } });
      const tryWrite = () =>
        write().then(
          () => true,
          () => null,
        );
      return pollUntil(tryWrite, { what: `the status of ${name} is written`, ...patience }).then(
        () => undefined,
      );
    };
    await report({ running: { startedAt: new Date().toISOString() } });
    const durations = [
      `--lease-duration=${lease}s`,
      `--renew-deadline=${deadline}s`,
      `--retry-period=${retry}s`,
    ];
    const names = [
      `--library=${library}`,
      `--namespace=${namespace.name}`,
      `--name=${lock}`,
      `--pod=${name}`,
    ];
    const [command, args] =
      library === 'python'
        ? [programs.python, [script, namespace.name, lock, name, ...[lease, deadline, retry].map(String)]]
        : [programs.leader, [...names, ...durations, ...flags]];
    const child = spawn(command, args, {
      env: { KUBECONFIG: kubeconfig, TZ: 'UTC' },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    return new Pod({ name, path, kubeconfig }, child, report);
  }

  private constructor(
    { name, path, kubeconfig }: Pick<Pod, 'name' | 'path' | 'kubeconfig'>,
    child: ChildProcess,
    report: (state: object) => Promise<void>,
  ) {
    this.name = name;
    this.path = path;
    this.kubeconfig = kubeconfig;
    this.#child = child;
    if (child.stderr !== null)
      createInterface({ input: child.stderr }).on('line', (line) =>
        this.lines.push(`${new Date().toISOString()} ${line}`),
      );
    this.ended = once(child, 'exit').then(() => {
      const exitCode = child.exitCode ?? 128 + constants.signals[child.signalCode ?? 'SIGKILL'];
      const reason = exitCode === 0 ? 'Completed' : 'Error';
      return report({
        terminated: { exitCode, reason, containerID: 'process://1', finishedAt: new Date().toISOString() },
      });
    });
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  untilLogged(pattern: RegExp): Promise<unknown> {
    const find = () => Promise.resolve(this.lines.find((line) => pattern.test(line)) ?? null);
    return pollUntil(find, { what: `${this.name} logs ${pattern.source}`, ...patience });
  }
}
