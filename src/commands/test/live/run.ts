/**
 * Runs policy test suites on a real cluster that has lockwarden installed. Creates a stage for each test, waits in real time, and
 * deletes the stages afterwards.
 */
import { randomBytes } from 'node:crypto';
import { KubeError } from '../../../kube-client/errors.ts';
import {
  webhookConfigurationName,
  webhookConfigurationPlace,
} from '../../../webhook/registration/webhook-configuration.ts';
import { LockwardenError } from '../../../runtime/errors.ts';
import { apiVersion } from '../../../policy/api.ts';
import type { ProgressPrinter } from '../../../text/print/progress.ts';
import { smallestScaleOf, runSuiteOffline } from '../offline/run.ts';
import { TestStepRunner, type ExecutedTestSteps } from '../play.ts';
import { whyCoverageDiffers, testResultOf, type SuiteResult, type TestResult } from '../result.ts';
import type { Suite } from '../suite.ts';
import type { Test } from '../test-case.ts';
import { LiveActors } from './actors.ts';
import { clusterCauseOf, type InstallationUnderTest } from './cause.ts';
import { LiveCluster } from './cluster.ts';
import { CreatedObjects } from './created.ts';
import { TestMarks } from './marks.ts';
import { whyStageDiffers } from './rehearsal.ts';
import { runWithRetries, type TestAttempt, type LiveTestResult } from './retry.ts';
import { testSetupError, type TestSession } from './session.ts';
import { createStage, waitUntilPolicyReady } from './setup.ts';
import { stageOf, type Stage } from './stage.ts';

type Output = Pick<ProgressPrinter, 'progress' | 'intervalMs'>;

interface Job extends TestAttempt {
  readonly stage: Stage;
}

/**
 * LIMIT: lockwarden applies a new policy within two seconds, and API servers load the resulting webhook configuration within about another
 * second.
 */
const settleMs = 3_000;
/** LIMIT: replicas see the marks within milliseconds, or within a second on a busy cluster. */
const markSettleMs = 1_000;
const roleName = 'locktest';

export class LiveSuiteRunner {
  /** Remarks for the user about the whole run, such as that the cluster is audit-only. */
  readonly notes = new Set<string>();
  readonly #session: TestSession;
  readonly #output: Output;
  readonly #readInstallation: () => Promise<InstallationUnderTest>;
  /** What the cleanup could not delete. */
  readonly #leftovers: string[] = [];

  constructor(session: TestSession, output: Output, readInstallation: () => Promise<InstallationUnderTest>) {
    this.#readInstallation = readInstallation;
    this.#session = session;
    this.#output = output;
  }

  /**
   * Runs the suites one after another.
   *
   * @param scale the smallest factor for a test's times. A larger one is used if this one would change the result.
   * @throws LockwardenError or KubeError if the cluster cannot be used, or the abort reason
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
      for (const path of this.#leftovers) progress(`lockwarden: could not be removed: ${path}`);
    }
  }

  /** A setup error or API error fails all of the suite's tests, but does not stop later suites. */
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
        `lockwarden does not protect the cluster at ${this.#session.admin.server}: there is no ValidatingWebhookConfiguration \`${webhookConfigurationName}\`; install lockwarden, or start it with \`lockwarden serve\``,
      );
    const hasPolicies = suites.some(({ policies }) => policies.length > 0);
    if (hasPolicies && !(await this.#session.serves(apiVersion)))
      throw testSetupError(
        'the cluster has no LockPolicy and ClusterLockPolicy; install them: kubectl apply -k manifests/crds',
      );
  }

  async #runOnce(suite: Suite, attempts: readonly TestAttempt[]): Promise<readonly LiveTestResult[]> {
    const jobs: Job[] = [];
    const unfit: LiveTestResult[] = [];
    for (const { test, scale } of attempts) {
      const stage = stageOf(test, suite, () => randomBytes(5).toString('hex'));
      const why = await whyStageDiffers(test, suite, stage);
      if (why === null) jobs.push({ test, stage, scale: await smallestScaleOf(test, suite, scale) });
      else unfit.push({ ...testResultOf({ test, steps: [], why, scale: 1, tookMs: 0 }, suite), delayMs: 0 });
    }
    return jobs.length === 0 ? unfit : [...unfit, ...(await this.#runStaged(suite, jobs))];
  }

  async #runStaged(suite: Suite, jobs: readonly Job[]): Promise<readonly LiveTestResult[]> {
    const { namespace, obstacle, isStarting, isAuditOnly } = await this.#readInstallation();
    if (obstacle !== null && !isStarting) throw testSetupError(obstacle);
    const stages = jobs.map(({ stage }) => stage);
    const created = new CreatedObjects(this.#session.admin);
    const marks = new TestMarks(this.#session, namespace);
    try {
      const isMarked = await marks.add(stages, durationOf(jobs));
      if (!isMarked)
        this.notes.add(
          `you may not patch the namespace ${namespace}, so the thefts of the tests are reported like real ones`,
        );
      else if (isAuditOnly)
        this.notes.add('this cluster is audit-only: lockwarden enforces for the locks of the tests alone');
      await this.#setUp(stages, created);
      return await this.#withCauses(await this.#runJobs(suite, jobs), suite, isMarked);
    } finally {
      this.#leftovers.push(...(await created.removeAll()), ...(await marks.remove()));
    }
  }

  async #withCauses(
    results: readonly LiveTestResult[],
    suite: Suite,
    isMarked: boolean,
  ): Promise<readonly LiveTestResult[]> {
    const isOpen = ({ passed, cause }: LiveTestResult): boolean => !passed && cause === undefined;
    if (!results.some(isOpen)) return results;
    const installation = await this.#readInstallation();
    const explained = async (result: LiveTestResult): Promise<LiveTestResult> => {
      const offline = await runSuiteOffline({ ...suite, tests: [result.test] }, this.#session.clock);
      const passesOffline = offline.tests.every(({ passed }) => passed);
      const cause = clusterCauseOf({ installation, passesOffline, isMarked });
      return cause === null ? result : { ...result, cause };
    };
    return Promise.all(results.map(async (result) => (isOpen(result) ? explained(result) : result)));
  }

  /** Creates the stages, and waits until they are in force. */
  async #setUp(stages: readonly Stage[], created: CreatedObjects): Promise<void> {
    const session = this.#session;
    for (const stage of stages) await createStage(stage, session, created);
    const policies = stages.flatMap((stage) => stage.policies);
    const settledMs = session.clock.monotonicMs() + (policies.length > 0 ? settleMs : 0);
    for (const { ref } of policies) await waitUntilPolicyReady(ref, session);
    await session.sleep(Math.max(markSettleMs, settledMs - session.clock.monotonicMs()));
  }

  /** Runs a suite's tests, all at once. */
  async #runJobs(suite: Suite, jobs: readonly Job[]): Promise<readonly LiveTestResult[]> {
    const { clock } = this.#session;
    const { progress, intervalMs } = this.#output;
    const endMs = clock.monotonicMs() + durationOf(jobs);
    const results: LiveTestResult[] = [];
    const showProgress = (): void => {
      const seconds = Math.ceil(Math.max(0, endMs - clock.monotonicMs()) / 1_000);
      const left = results.length === jobs.length ? '' : `, up to ${seconds} s left`;
      progress(`lockwarden: playing ${suite.name} (${results.length} of ${jobs.length} tests${left})`);
    };
    showProgress();
    const timer = setInterval(showProgress, intervalMs);
    const runs = jobs.map(async (job) => {
      results.push(await this.#runJob(suite, job));
      showProgress();
    });
    // If one test throws, let the other tests finish their cleanup before the next suite starts.
    await Promise.allSettled(runs);
    clearInterval(timer);
    await Promise.all(runs);
    return results;
  }

  /** An API rejection or a LockwardenError fails only this test. Other errors, such as a lost connection or an abort, are rethrown. */
  async #runJob(suite: Suite, { test, stage, scale }: Job): Promise<LiveTestResult> {
    const { clock, signal } = this.#session;
    const startedMs = clock.monotonicMs();
    const actors = new LiveActors(this.#session);
    const container = suite.store.effectiveFor(test.lock)?.deadHolder.container ?? undefined;
    const cluster = new LiveCluster(stage.test.lock, this.#session, actors, container);
    let played: ExecutedTestSteps & Pick<TestResult, 'cause'>;
    try {
      await actors.create(stage.test, roleName);
      played = await new TestStepRunner(stage.test, cluster, scale, stage.restore).play();
    } catch (error) {
      signal.throwIfAborted();
      const isRejection = error instanceof KubeError && error.status !== null;
      if (!isRejection && !(error instanceof LockwardenError)) throw error;
      played = { steps: [], why: error.message, cause: error.message };
    } finally {
      try {
        // A namespace takes a while to go, and the lock must be gone before its mark is.
        await cluster.removeLock();
      } finally {
        this.#leftovers.push(...(await actors.remove()));
      }
    }
    const result = testResultOf({ ...played, test, scale, tookMs: clock.monotonicMs() - startedMs }, suite);
    // A test whose lock lacks the expected policies fails however fast the cluster is. A delay of 0 prevents a retry.
    return { ...result, delayMs: whyCoverageDiffers(test, suite) === null ? cluster.delayMs : 0 };
  }
}

function durationOf(jobs: readonly Job[]): number {
  const lengthOf = ({ start, steps }: Test): number => (start?.renewedMs ?? 0) + (steps.at(-1)?.at ?? 0);
  return Math.max(...jobs.map(({ test, scale }) => lengthOf(test) * scale));
}
