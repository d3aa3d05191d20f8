/** Runs suites on a cluster that lockwarden guards, with real policies, identities and waiting. Cleans up afterwards. */
import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { KubeError } from '../../api-server/errors.ts';
import { configurationName, configurationPath } from '../../cel/webhook-configuration.ts';
import { describeLock } from '../../core/lock.ts';
import { LockwardenError } from '../../errors.ts';
import { apiVersion } from '../../policy/api.ts';
import type { Labels } from '../../policy/selector.ts';
import type { ShownProgress } from '../../print/progress.ts';
import { fittingScale } from '../offline/run.ts';
import { Player, type Play } from '../play.ts';
import { coverageError, resultOf, type SuiteResult } from '../result.ts';
import type { Suite } from '../suite.ts';
import { defaultNamespace, type Actor, type Test } from '../test-case.ts';
import { LiveActors, principalsOf } from './actors.ts';
import { LiveCluster } from './cluster.ts';
import { CreatedObjects } from './created.ts';
import { runWithRetries, type Attempt, type LiveResult } from './retry.ts';
import { setupError, type Session } from './session.ts';
import { applyNamespace, applyPolicy, untilInForce } from './setup.ts';

type Output = Pick<ShownProgress, 'progress' | 'intervalMs'>;

interface Job extends Attempt {
  /** A unique name for the test's Role, and for the namespace that replaces the default one. */
  readonly id: string;
  /** The test after that replacement. */
  readonly moved: Test;
}

/** LIMIT: a change of policies takes effect within two seconds, and API servers see a webhook configuration within a second or so. */
const settleMs = 3_000;

export class LiveRunner {
  readonly #session: Session;
  readonly #output: Output;
  readonly #runId = randomBytes(3).toString('hex');
  /** Namespaces stay until the end of the run. */
  readonly #namespaces: CreatedObjects;
  readonly #namespaceLabels = new Map<string, Labels>();
  /** The paths that could not be deleted. */
  readonly #leftovers: string[] = [];
  #policiesChangedMs = -Infinity;
  #jobs = 0;

  constructor(session: Session, output: Output) {
    this.#session = session;
    this.#output = output;
    this.#namespaces = new CreatedObjects(session.admin);
  }

  /**
   * @param scale the smallest time scale for a test. A larger one is used if this one would change the result.
   * @throws LockwardenError or KubeError if the cluster cannot be used; the reason of the session's signal if that aborts
   */
  async run(suites: readonly Suite[], scale: number): Promise<readonly SuiteResult[]> {
    const { admin, config, signal } = this.#session;
    const { progress } = this.#output;
    progress(`lockwarden: acting on ${admin.server}, context ${config.currentContext}`);
    await this.#checkInstallation(suites);
    await this.#session.measureTime();
    try {
      const results: SuiteResult[] = [];
      for (const suite of suites) {
        progress(`lockwarden: playing ${suite.name}`);
        const attempts = suite.tests.map((test) => ({ test, scale }));
        const tests = await runWithRetries(attempts, (due) => this.#runOnce(suite, due), signal);
        results.push({ ...suite, tests });
      }
      return results;
    } finally {
      this.#leftovers.push(...(await this.#namespaces.removeAll()));
      for (const path of this.#leftovers) progress(`lockwarden: could not be removed: ${path}`);
    }
  }

  async #checkInstallation(suites: readonly Suite[]): Promise<void> {
    if ((await this.#session.get(configurationPath)) === null)
      throw setupError(
        `lockwarden does not guard the cluster at ${this.#session.admin.server}: there is no ValidatingWebhookConfiguration \`${configurationName}\`; install lockwarden, or start it with \`lockwarden serve\``,
      );
    const hasPolicies = suites.some(({ policies }) => policies.length > 0);
    if (hasPolicies && (await this.#session.get(`/apis/${apiVersion}`)) === null)
      throw setupError(
        'the cluster has no LockPolicy and ClusterLockPolicy; install them: kubectl apply -k manifests/crds',
      );
  }

  async #runOnce(suite: Suite, attempts: readonly Attempt[]): Promise<readonly LiveResult[]> {
    const jobs: Job[] = [];
    for (const { test, scale } of attempts) {
      this.#jobs += 1;
      const id = `${defaultNamespace}-${this.#runId}-${this.#jobs}`;
      jobs.push({ test, scale: await fittingScale(test, suite, scale), id, moved: movedTo(id, test) });
    }
    const policies = new CreatedObjects(this.#session.admin);
    try {
      await this.#createNamespaces(suite, jobs);
      await this.#createPolicies(suite, jobs, policies);
      return await this.#runJobs(suite, jobs);
    } finally {
      this.#leftovers.push(...(await policies.removeAll()));
      if (suite.policies.length > 0) this.#policiesChangedMs = this.#session.clock.monotonicMs();
    }
  }

  async #createNamespaces(suite: Suite, jobs: readonly Job[]): Promise<void> {
    const locks = jobs.map(({ moved }) => moved.lock);
    const accounts = jobs.flatMap(({ moved }) => principalsOf(moved)).filter((as) => as.kind === 'account');
    const policies = suite.policies.filter(({ hasNamespace }) => hasNamespace).map(({ ref }) => ref);
    for (const { namespace } of [...locks, ...accounts, ...policies]) {
      const isGenerated = jobs.some(({ id }) => id === namespace);
      const labels = suite.namespaces.get(isGenerated ? defaultNamespace : namespace) ?? {};
      const earlier = this.#namespaceLabels.get(namespace);
      if (earlier === undefined) await applyNamespace(namespace, labels, this.#session, this.#namespaces);
      else if (!isDeepStrictEqual(earlier, labels))
        throw setupError(
          `two suites give the namespace \`${namespace}\` different labels; run them separately`,
        );
      this.#namespaceLabels.set(namespace, labels);
    }
  }

  /** Also waits until they are in force everywhere, and those of the previous suite are not. */
  async #createPolicies(suite: Suite, jobs: readonly Job[], created: CreatedObjects): Promise<void> {
    const session = this.#session;
    const generated = jobs.filter(({ test }) => test.lock.namespace === defaultNamespace);
    const policies = suite.policies.flatMap((policy) => {
      if (policy.ref.kind === 'ClusterLockPolicy' || policy.hasNamespace) return policy;
      return generated.map(({ id }) => ({ ...policy, ref: { ...policy.ref, namespace: id } }));
    });
    for (const policy of policies) {
      this.#policiesChangedMs = session.clock.monotonicMs();
      await applyPolicy(policy, session, created);
    }
    await Promise.all(policies.map(({ ref }) => untilInForce(ref, session)));
    await session.sleep(this.#policiesChangedMs + settleMs - session.clock.monotonicMs());
  }

  /** Runs tests concurrently. Those in the same namespace run one after another, because they may share a lock. */
  async #runJobs(suite: Suite, jobs: readonly Job[]): Promise<readonly LiveResult[]> {
    const { clock } = this.#session;
    const { progress, intervalMs } = this.#output;
    const queues = [...Map.groupBy(jobs, ({ moved }) => moved.lock.namespace).values()];
    const endMs = clock.monotonicMs() + Math.max(...queues.map(durationOf));
    const results: LiveResult[] = [];
    const showProgress = (): void => {
      const seconds = Math.ceil(Math.max(0, endMs - clock.monotonicMs()) / 1_000);
      const left = results.length === jobs.length ? '' : `, up to ${seconds} s left`;
      progress(`lockwarden: playing ${suite.name} (${results.length} of ${jobs.length} tests${left})`);
    };
    const runQueue = async (queue: readonly Job[]): Promise<void> => {
      for (const job of queue) {
        results.push(await this.#runJob(suite, job));
        showProgress();
      }
    };
    showProgress();
    const timer = setInterval(showProgress, intervalMs);
    await Promise.all(queues.map(runQueue)).finally(() => clearInterval(timer));
    return results;
  }

  /** An API refusal or a LockwardenError fails only this test. Other errors, such as a lost connection or an abort, are rethrown. */
  async #runJob(suite: Suite, { test, moved, scale, id }: Job): Promise<LiveResult> {
    const { clock, signal } = this.#session;
    const startedMs = clock.monotonicMs();
    const actors = new LiveActors(this.#session);
    const container = suite.store.effectiveFor(test.lock)?.deadHolder.container ?? undefined;
    const cluster = new LiveCluster(moved.lock, this.#session, actors, container);
    let ownsLock = false;
    let played: Play;
    try {
      ownsLock = (await cluster.read()) === null;
      if (!ownsLock)
        throw setupError(`${describeLock(moved.lock)} is in the cluster already, and may be in use`);
      await actors.create(moved, id);
      played = await new Player(moved, cluster, scale).play();
    } catch (error) {
      signal.throwIfAborted();
      const isRefusal = error instanceof KubeError && error.status !== null;
      if (!isRefusal && !(error instanceof LockwardenError)) throw error;
      played = { steps: [], why: error.message };
    } finally {
      this.#leftovers.push(...(await actors.remove()));
      // A generated namespace is deleted with its contents, so its lock needs no cleanup.
      if (ownsLock && moved.lock.namespace !== id) await cluster.removeLock();
    }
    const result = resultOf({ ...played, test, scale, tookMs: clock.monotonicMs() - startedMs }, suite);
    // A test with wrong policy coverage fails at any speed, so do not retry it as late.
    return { ...result, delayMs: coverageError(test, suite) === null ? cluster.delayMs : 0 };
  }
}

/** A copy of the test in which `namespace` replaces the default namespace. */
function movedTo(namespace: string, test: Test): Test {
  const move = <T extends object>(owner: T): T =>
    'namespace' in owner && owner.namespace === defaultNamespace ? { ...owner, namespace } : owner;
  const moveActor = (actor: Actor): Actor => ({ ...actor, as: move(actor.as) });
  const start = test.start === null ? null : { ...test.start, actor: moveActor(test.start.actor) };
  const steps = test.steps.map((step) => ({ ...step, actor: moveActor(step.actor) }));
  return { ...test, lock: move(test.lock), start, steps };
}

function durationOf(queue: readonly Job[]): number {
  const lengthOf = ({ start, steps }: Test): number => (start?.renewedMs ?? 0) + (steps.at(-1)?.at ?? 0);
  return queue.reduce((sum, { test, scale }) => sum + lengthOf(test) * scale, 0);
}
