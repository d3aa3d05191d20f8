/**
 * Runs policy test suites on a real cluster that has lockwarden installed. Creates the policies and identities that the tests need, waits
 * in real time, and deletes those objects afterwards.
 */
import { randomBytes } from 'node:crypto';
import { KubeError } from '../../../kube-client/errors.ts';
import {
  ownWebhookConfigurationName,
  webhookConfigurationPlace,
} from '../../../webhook/registration/webhook-configuration.ts';
import { describeLock } from '../../../core/lock.ts';
import { LockwardenError } from '../../../runtime/errors.ts';
import { apiVersion } from '../../../policy/api.ts';
import type { ProgressPrinter } from '../../../text/print/progress.ts';
import { smallestPassingTimeScale, runSuiteOffline } from '../offline/run.ts';
import { TestStepRunner, type ExecutedTestSteps } from '../play.ts';
import { whyLockLacksExpectedPolicies, testResultOf, type SuiteResult, type TestResult } from '../result.ts';
import type { Suite } from '../suite.ts';
import { defaultTestNamespace, type Actor, type Test } from '../test-case.ts';
import { LiveActors, usersAndAccountsOfTest } from './actors.ts';
import { clusterCauseOfTestFailure, type InstallationUnderTest } from './cause.ts';
import { LiveCluster } from './cluster.ts';
import { CreatedObjectTracker } from './created.ts';
import { TestLockMarkerLabels } from './marks.ts';
import { TestNamespaces } from './namespaces.ts';
import { nonSuitePoliciesCoveringLock, planPoliciesToCreate, type ObjectsNeededBySuite } from './plan.ts';
import { runWithRetries, type TestAttempt, type LiveTestResult } from './retry.ts';
import { testSetupError, type TestClusterConnection } from './session.ts';
import { createPolicy, waitUntilPolicyReady } from './setup.ts';

type Output = Pick<ProgressPrinter, 'progress' | 'intervalMs'>;

interface Job extends TestAttempt {
  /** A name unique to this run of the test, used for the test's Role and for its generated namespace. */
  readonly id: string;
  /** A copy of the test in which the test's generated namespace replaces the default namespace `locktest`. */
  readonly moved: Test;
}

/**
 * LIMIT: tests start only this long after policies or namespace labels have changed. lockwarden applies a change within two seconds, and
 * API servers load the resulting webhook configuration within about another second.
 */
const settleMs = 3_000;
/** LIMIT: replicas see the labels that mark locks as under test within milliseconds, or within a second on a busy cluster. */
const markSettleMs = 1_000;

export class LiveSuiteRunner {
  /** Remarks about the whole test run to show to the user, for example that the cluster is audit-only. */
  readonly notes = new Set<string>();
  readonly #session: TestClusterConnection;
  readonly #output: Output;
  readonly #readInstallation: () => Promise<InstallationUnderTest>;
  readonly #runId = randomBytes(3).toString('hex');
  readonly #namespaces: TestNamespaces;
  /** Descriptions of the test objects that the cleanup did not delete, to report to the user. */
  readonly #leftovers: string[] = [];
  #policiesChangedMs = -Infinity;
  #jobs = 0;

  constructor(
    session: TestClusterConnection,
    output: Output,
    readInstallation: () => Promise<InstallationUnderTest>,
  ) {
    this.#readInstallation = readInstallation;
    this.#session = session;
    this.#output = output;
    this.#namespaces = new TestNamespaces(session);
  }

  /**
   * Runs the test suites one after another, and deletes the namespaces that they created.
   *
   * @param scale the smallest factor by which a test's times may be multiplied to shorten it. A larger factor is used if this one would
   * change the test's result.
   * @throws LockwardenError or KubeError if the cluster cannot be used, or the abort reason if the run is aborted
   */
  async run(suites: readonly Suite[], scale: number): Promise<readonly SuiteResult[]> {
    const { admin, config } = this.#session;
    const { progress } = this.#output;
    progress(`lockwarden: acting on ${admin.server}, context ${config.currentContext}`);
    await this.#checkInstallation(suites);
    await this.#session.measureTime();
    try {
      const results: SuiteResult[] = [];
      for (const suite of suites) results.push({ ...suite, tests: await this.#runSuite(suite, scale) });
      return results;
    } finally {
      this.#leftovers.push(...(await this.#namespaces.removeAll()));
      for (const path of this.#leftovers) progress(`lockwarden: could not be removed: ${path}`);
    }
  }

  /** Runs one test suite, with retries. A setup error or API error fails all its tests, but does not stop later suites. */
  async #runSuite(suite: Suite, scale: number): Promise<readonly TestResult[]> {
    const { signal } = this.#session;
    this.#output.progress(`lockwarden: playing ${suite.name}`);
    const attempts = suite.tests.map((test) => ({ test, scale }));
    try {
      return await runWithRetries(attempts, (due) => this.#runOnce(suite, due), signal);
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof LockwardenError || error instanceof KubeError)) throw error;
      this.#output.progress(`lockwarden: ${suite.name} cannot run: ${error.message}`);
      const why = `the suite cannot run: ${error.message}`;
      const failure = { steps: [], why, cause: error.message, scale: 1, tookMs: 0 };
      return suite.tests.map((test) => testResultOf({ ...failure, test }, suite));
    }
  }

  async #checkInstallation(suites: readonly Suite[]): Promise<void> {
    if ((await this.#session.get(webhookConfigurationPlace)) === null)
      throw testSetupError(
        `lockwarden does not protect the cluster at ${this.#session.admin.server}: there is no ValidatingWebhookConfiguration \`${ownWebhookConfigurationName}\`; install lockwarden, or start it with \`lockwarden serve\``,
      );
    const hasPolicies = suites.some(({ policies }) => policies.length > 0);
    if (hasPolicies && !(await this.#session.serves(apiVersion)))
      throw testSetupError(
        'the cluster has no LockPolicy and ClusterLockPolicy; install them: kubectl apply -k manifests/crds',
      );
  }

  async #runOnce(suite: Suite, attempts: readonly TestAttempt[]): Promise<readonly LiveTestResult[]> {
    const jobs: Job[] = [];
    for (const { test, scale } of attempts) {
      this.#jobs += 1;
      const id = `${defaultTestNamespace}-${this.#runId}-${this.#jobs}`;
      jobs.push({
        test,
        scale: await smallestPassingTimeScale(test, suite, scale),
        id,
        moved: movedTo(id, test),
      });
    }
    const { namespace, obstacle, isStarting, isAuditOnly } = await this.#readInstallation();
    if (obstacle !== null && !isStarting) throw testSetupError(obstacle);
    const needs = needsOf(suite, jobs);
    const policies = new CreatedObjectTracker(this.#session.admin);
    const marks = new TestLockMarkerLabels(this.#session, namespace);
    try {
      await this.#setUp(needs, policies);
      const isMarked = await marks.add(needs.locks, Math.max(...queuesOf(jobs).map(durationOf)));
      if (!isMarked)
        this.notes.add(
          `you may not patch the namespace ${namespace}, so the thefts of the tests are reported like real ones`,
        );
      else if (isAuditOnly)
        this.notes.add('this cluster is audit-only: lockwarden enforces for the locks of the tests alone');
      const leftMs = this.#policiesChangedMs + settleMs - this.#session.clock.monotonicMs();
      await this.#session.sleep(Math.max(markSettleMs, leftMs));
      const results = await this.#runJobs(suite, jobs, marks);
      return await this.#withCauses(results, suite, jobs, needs);
    } finally {
      this.#leftovers.push(...(await policies.removeAll()), ...(await marks.remove()));
      if (suite.policies.length > 0) this.#policiesChangedMs = this.#session.clock.monotonicMs();
    }
  }

  async #withCauses(
    results: readonly LiveTestResult[],
    suite: Suite,
    jobs: readonly Job[],
    needs: ObjectsNeededBySuite,
  ): Promise<readonly LiveTestResult[]> {
    const session = this.#session;
    const isOpen = ({ passed, cause }: LiveTestResult): boolean => !passed && cause === undefined;
    if (!results.some(isOpen)) return results;
    const installation = await this.#readInstallation();
    const explained = async (result: LiveTestResult): Promise<LiveTestResult> => {
      const { test } = result;
      const { lock } = jobs.find((job) => job.test === test)?.moved ?? test;
      const offline = await runSuiteOffline({ ...suite, tests: [test] }, session.clock);
      const passesOffline = offline.tests.every(({ passed }) => passed);
      const otherPolicies = await nonSuitePoliciesCoveringLock(lock, needs, session);
      const cause = clusterCauseOfTestFailure(result, { installation, passesOffline, otherPolicies });
      return cause === null ? result : { ...result, cause };
    };
    return Promise.all(results.map(async (result) => (isOpen(result) ? explained(result) : result)));
  }

  /** Creates the namespaces and policies of a test suite, and waits until each policy has the condition Ready. */
  async #setUp(needs: ObjectsNeededBySuite, created: CreatedObjectTracker): Promise<void> {
    const session = this.#session;
    const policies = await planPoliciesToCreate(needs, session, this.#namespaces);
    for (const [name, labels] of needs.namespaces)
      if (await this.#namespaces.provide(name, labels)) this.#policiesChangedMs = session.clock.monotonicMs();
    for (const policy of policies) {
      this.#policiesChangedMs = session.clock.monotonicMs();
      await createPolicy(policy, session, created);
    }
    await Promise.all(needs.policies.map(({ ref }) => waitUntilPolicyReady(ref, session)));
  }

  /**
   * Runs a suite's tests concurrently. Tests that use the same namespace run one after another, because they may share a lock, a
   * ServiceAccount or a pod.
   */
  async #runJobs(
    suite: Suite,
    jobs: readonly Job[],
    marks: TestLockMarkerLabels,
  ): Promise<readonly LiveTestResult[]> {
    const { clock } = this.#session;
    const { progress, intervalMs } = this.#output;
    const queues = queuesOf(jobs);
    const endMs = clock.monotonicMs() + Math.max(...queues.map(durationOf));
    const results: LiveTestResult[] = [];
    const showProgress = (): void => {
      const seconds = Math.ceil(Math.max(0, endMs - clock.monotonicMs()) / 1_000);
      const left = results.length === jobs.length ? '' : `, up to ${seconds} s left`;
      progress(`lockwarden: playing ${suite.name} (${results.length} of ${jobs.length} tests${left})`);
    };
    const runQueue = async (queue: readonly Job[]): Promise<void> => {
      for (const job of queue) {
        results.push(await this.#runJob(suite, job, marks));
        showProgress();
      }
    };
    showProgress();
    const timer = setInterval(showProgress, intervalMs);
    const runs = queues.map(runQueue);
    // If one test throws, let the other tests finish their cleanup before the next suite starts.
    await Promise.allSettled(runs);
    clearInterval(timer);
    await Promise.all(runs);
    return results;
  }

  /**
   * Runs one test on the cluster, and cleans up after it. An API rejection or a LockwardenError fails only this test. Other errors, such as
   * a lost connection or an abort, are rethrown.
   */
  async #runJob(
    suite: Suite,
    { test, moved, scale, id }: Job,
    marks: TestLockMarkerLabels,
  ): Promise<LiveTestResult> {
    const { clock, signal } = this.#session;
    const startedMs = clock.monotonicMs();
    const actors = new LiveActors(this.#session);
    const container = suite.store.effectiveFor(test.lock)?.deadHolder.container ?? undefined;
    const cluster = new LiveCluster(moved.lock, this.#session, actors, container);
    let played: ExecutedTestSteps & Pick<TestResult, 'cause'>;
    try {
      if ((await cluster.read()) !== null)
        throw testSetupError(`${describeLock(moved.lock)} could not be removed after an earlier test`);
      await actors.create(moved, id);
      played = await new TestStepRunner(moved, cluster, scale).play();
    } catch (error) {
      signal.throwIfAborted();
      const isRejection = error instanceof KubeError && error.status !== null;
      if (!isRejection && !(error instanceof LockwardenError)) throw error;
      played = { steps: [], why: error.message, cause: error.message };
      if (cluster.isForeign) {
        played = { ...played, cause: `${error.message}; test a lock of another name or namespace` };
        // Somebody has created a real lock with the name of the test's lock. Stop marking that name as under test, or thefts of the real
        // lock would go unreported.
        this.#leftovers.push(...(await marks.remove(moved.lock)));
      }
    } finally {
      try {
        // Delete the test's lock explicitly, even if its generated namespace is deleted later. The lock must be gone before the label that
        // marks it as under test is removed.
        await cluster.removeLock(moved.lock.namespace !== id);
      } finally {
        this.#leftovers.push(...(await actors.remove()));
      }
    }
    const result = testResultOf({ ...played, test, scale, tookMs: clock.monotonicMs() - startedMs }, suite);
    // A test whose lock is not covered by the expected policies fails however fast the cluster is. Report a request delay of 0 for it,
    // because a long delay would cause a retry.
    return { ...result, delayMs: whyLockLacksExpectedPolicies(test, suite) === null ? cluster.delayMs : 0 };
  }
}

function namespacesOf({ moved }: Job): readonly string[] {
  const accounts = usersAndAccountsOfTest(moved).filter((as) => as.kind === 'account');
  return [moved.lock, ...accounts].map(({ namespace }) => namespace);
}

/** Groups the tests into queues that can run concurrently: no two queues use the same namespace. */
function queuesOf(jobs: readonly Job[]): readonly (readonly Job[])[] {
  const byNamespace = new Map<string, readonly Job[]>();
  for (const job of jobs) {
    const queue = [...new Set(namespacesOf(job).flatMap((each) => byNamespace.get(each) ?? [])), job];
    for (const namespace of queue.flatMap(namespacesOf)) byNamespace.set(namespace, queue);
  }
  return [...new Set(byNamespace.values())];
}

function needsOf(suite: Suite, jobs: readonly Job[]): ObjectsNeededBySuite {
  const locks = jobs.map(({ moved }) => moved.lock);
  const generated = jobs.filter(({ test }) => test.lock.namespace === defaultTestNamespace);
  const policies = suite.policies.flatMap((policy) => {
    if (policy.ref.kind === 'ClusterLockPolicy' || policy.hasNamespace) return policy;
    return generated.map(({ id }) => ({ ...policy, ref: { ...policy.ref, namespace: id } }));
  });
  const local = policies.map(({ ref }) => ref).filter(({ kind }) => kind === 'LockPolicy');
  const namespaces = [...jobs.flatMap(namespacesOf), ...local.map((ref) => ref.namespace)].map(
    (namespace) => {
      const isGenerated = jobs.some(({ id }) => id === namespace);
      return [namespace, suite.namespaces.get(isGenerated ? defaultTestNamespace : namespace) ?? {}] as const;
    },
  );
  return { namespaces: new Map(namespaces), policies, locks };
}

/** A copy of a test in which `namespace` replaces the default test namespace, for the lock and for all ServiceAccounts. */
function movedTo(namespace: string, test: Test): Test {
  const move = <T extends object>(owner: T): T =>
    'namespace' in owner && owner.namespace === defaultTestNamespace ? { ...owner, namespace } : owner;
  const moveActor = (actor: Actor): Actor => ({ ...actor, as: move(actor.as) });
  const start = test.start === null ? null : { ...test.start, actor: moveActor(test.start.actor) };
  const steps = test.steps.map((step) => ({ ...step, actor: moveActor(step.actor) }));
  return { ...test, lock: move(test.lock), start, steps };
}

function durationOf(queue: readonly Job[]): number {
  const lengthOf = ({ start, steps }: Test): number => (start?.renewedMs ?? 0) + (steps.at(-1)?.at ?? 0);
  return queue.reduce((sum, { test, scale }) => sum + lengthOf(test) * scale, 0);
}
