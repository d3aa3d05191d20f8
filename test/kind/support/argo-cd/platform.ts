/** A company's git repository, whose folder `applications` a parent application syncs. */
import { cp, mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, vi } from 'vitest';
import { listAt, objectAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import { run } from '../../../../tools/kind/engine.ts';
import { Applier } from '../../../integration/support/manifests.ts';
import type { KindCluster } from '../cluster.ts';
import { argoApiVersion, argoNamespace } from './processes.ts';

/** LIMIT: a sync waits for a rollout of lockwarden, which takes up to four minutes. */
export const syncing = { timeout: 400_000, interval: 1_000 };

const parent = 'parent';
const applicationsPath = `/apis/${argoApiVersion}/namespaces/${argoNamespace}/applications`;

/** Fields of an Application's `source` and `syncPolicy` that differ from Argo CD's defaults. */
interface SyncOptions {
  readonly source?: JsonObject;
  readonly syncPolicy?: JsonObject;
}

export class Platform {
  readonly #cluster: KindCluster;
  readonly #folder: string;
  #revision = '';

  constructor(cluster: KindCluster, folder: string) {
    this.#cluster = cluster;
    this.#folder = folder;
  }

  get url(): string {
    return pathToFileURL(this.#folder).href;
  }

  /** Creates the repository, the parent, and its child `policies`, which syncs the folder of that name with Argo CD's default options. */
  async create(): Promise<void> {
    await this.write('policies/.keep', '');
    await this.#writePoliciesApplication({});
    await this.#git('init', '--initial-branch=main');
    await new Applier(this.#cluster.client).apply(this.#application(parent, 'applications'));
    await this.commit();
  }

  /** Changes the options of the application `policies`, and waits until it has synced with them. */
  async configurePolicies(options: SyncOptions): Promise<void> {
    await this.#writePoliciesApplication(options);
    await this.commit();
    await this.untilHealthy('policies');
  }

  async #writePoliciesApplication(options: SyncOptions): Promise<void> {
    const application = this.#application('policies', 'policies', options);
    await this.write('applications/policies.yaml', JSON.stringify(application));
  }

  async write(path: string, text: string): Promise<void> {
    const file = join(this.#folder, path);
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, text);
  }

  async copy(source: string, path: string): Promise<void> {
    await this.remove(path);
    await cp(source, join(this.#folder, path), { recursive: true });
  }

  remove(path: string): Promise<void> {
    return rm(join(this.#folder, path), { recursive: true, force: true });
  }

  /** Commits all changes, and waits until the parent has synced them. */
  async commit(): Promise<void> {
    await this.#git('add', '--all');
    await this.#git('commit', '--allow-empty', '--message=change');
    this.#revision = (await this.#git('rev-parse', 'HEAD')).trim();
    await this.refresh();
    await this.untilHealthy(parent);
  }

  /** Makes Argo CD look at git now, as a git host's webhook does. */
  async refresh(): Promise<void> {
    const annotation = 'argocd.argoproj.io/refresh=normal';
    await this.#cluster.kubectl(
      '-n',
      argoNamespace,
      'annotate',
      'applications',
      '--all',
      '--overwrite',
      annotation,
    );
  }

  /** Syncs an application, as the button in Argo CD does, and waits for the end. */
  async sync(name: string): Promise<void> {
    const syncOptions = listAt(await this.application(name), 'spec', 'syncPolicy', 'syncOptions');
    await this.#patch(name, { operation: { sync: { prune: true, syncOptions } } });
    await this.untilHealthy(name);
  }

  /** Ends a sync that is being retried, as `argocd app terminate-op` does. */
  async terminate(name: string): Promise<void> {
    await this.#patch(name, { status: { operationState: { phase: 'Terminating' } } });
  }

  async #patch(name: string, patch: JsonObject): Promise<void> {
    const change = ['--type=merge', '-p', JSON.stringify(patch)];
    await this.#cluster.kubectl('-n', argoNamespace, 'patch', 'application', name, ...change);
  }

  application(name: string): Promise<JsonObject> {
    return this.#cluster.get(`${applicationsPath}/${name}`);
  }

  /** Waits until the application is Synced and Healthy, with the last commit and with its own present spec. */
  async untilHealthy(name: string): Promise<void> {
    await vi.waitFor(async () => {
      const application = await this.application(name);
      const { sync, health, conditions, operationState } = objectAt(application, 'status');
      const report = JSON.stringify([name, conditions, textAt(operationState, 'message')]);
      expect(sync, report).toMatchObject({ status: 'Synced', revision: this.#revision });
      expect(health, report).toMatchObject({ status: 'Healthy' });
      expect(objectAt(sync, 'comparedTo', 'source')).toEqual(objectAt(application, 'spec', 'source'));
      expect(application, report).not.toHaveProperty('operation');
    }, syncing);
  }

  #application(name: string, path: string, { source, syncPolicy }: SyncOptions = {}): JsonObject {
    return {
      apiVersion: argoApiVersion,
      kind: 'Application',
      metadata: { name, namespace: argoNamespace },
      spec: {
        project: 'default',
        source: { repoURL: this.url, targetRevision: 'main', path, ...source },
        destination: { server: 'https://kubernetes.default.svc', namespace: argoNamespace },
        syncPolicy: { automated: { prune: true, selfHeal: true, allowEmpty: true }, ...syncPolicy },
      },
    };
  }

  /** Runs git without the contributor's settings, which might sign commits or run hooks. */
  #git(...args: readonly string[]): Promise<string> {
    const env = { PATH: process.env['PATH'], GIT_CONFIG_GLOBAL: '/dev/null' };
    const author = ['-c', 'user.name=trial', '-c', 'user.email=trial@example.invalid'];
    return run('git', ['-C', this.#folder, ...author, ...args], env);
  }
}
