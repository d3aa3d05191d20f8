/**
 * Plays a test offline before `test --cluster` runs it. That checks its `audit` results, which a client cannot see, and whether it can pass
 * on its stage: the namespaces with new names that it gets on the cluster.
 */
import { PolicyStore } from '../../../policy/store.ts';
import { testMarkPrefix } from '../../../policy/test-namespaces.ts';
import { namespaceNameLabel } from '../../../policy/selector.ts';
import { webhooksForPolicies } from '../../../inspect/admission/webhooks.ts';
import { playOnce, punctual } from '../offline/run.ts';
import { hasTestPassed, type ExecutedTestSteps } from '../play.ts';
import { offlineOwnNamespace, type Suite } from '../suite.ts';
import type { Test } from '../test-case.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import type { Stage } from './stage.ts';

/** The offline failure of a test that a cluster could let pass, because a recorded write looks like an allowed one. Null if there is none. */
export async function unseenFailureOf(test: Test, suite: Suite): Promise<ExecutedTestSteps | null> {
  const { steps } = await playOnce(test, suite, punctual);
  const last = steps.at(-1);
  if (last === undefined || last.passed) return null;
  const isUnseen =
    (last.outcome.kind === 'audit' && last.expect.kind === 'allow') ||
    test.steps.slice(steps.length - 1).some(({ expect }) => expect.kind === 'audit');
  return isUnseen
    ? { steps, why: 'this is the offline result, because a client cannot see what is recorded' }
    : null;
}

/** Why a test that passes offline cannot pass on its stage. Null if it can, or if it also fails offline. */
export async function whyStageDiffers(test: Test, suite: Suite, stage: Stage): Promise<string | null> {
  const staged = await playOnce(stage.test, stagedSuite(suite, stage), punctual);
  if (hasTestPassed(staged)) return null;
  const original = await playOnce(test, suite, punctual);
  if (!hasTestPassed(original)) return null;
  const step = staged.steps.at(-1);
  const needs =
    step?.action === 'write'
      ? `a fence, which ${inlineStep`lockwarden fence prove FILE`} tries in a cluster`
      : 'the real name of a namespace, and in a cluster each test has its own';
  return `line ${step?.line ?? test.line} needs ${needs}; run this test without --cluster`;
}

/** The suite with the namespaces and policies of a stage in place of its own, and without fences, to try that stage offline. */
export function stagedSuite(suite: Suite, { namespaces, policies }: Stage): Suite {
  const store = new PolicyStore(offlineOwnNamespace);
  const marks = [...namespaces.keys()].map((name) => [testMarkPrefix + name, ''] as const);
  store.putNamespace(offlineOwnNamespace, Object.fromEntries(marks));
  for (const [name, labels] of namespaces)
    store.putNamespace(name, { ...labels, [namespaceNameLabel]: name });
  for (const policy of policies) store.put({ ...policy, generation: 1 });
  return { ...suite, fences: [], store, webhooks: webhooksForPolicies(store, offlineOwnNamespace) };
}
