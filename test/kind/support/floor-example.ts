/** The bundled example of a floor, whose suite gives the same results in a cluster as offline. */
import { join } from 'node:path';
import { expect } from 'vitest';

import { listAt, textAt } from '../../../src/general/json.ts';
import { root } from '../../../tools/kind/engine.ts';
import { runLockwarden } from '../../integration/support/serve-process.ts';

async function jsonOf(...args: readonly string[]): Promise<unknown> {
  const ran = await runLockwarden([...args, '-o', 'json']);
  expect(ran, ran.stdout + ran.stderr).toMatchObject({ code: 0 });
  return JSON.parse(ran.stdout);
}

async function outcomesOf(...flags: readonly string[]): Promise<readonly string[]> {
  const report = await jsonOf('test', join(root, 'policies/production-floor'), ...flags);
  const tests = listAt(report, 'suites').flatMap((suite) => listAt(suite, 'tests'));
  return tests.flatMap((each) => listAt(each, 'steps')).map((step) => textAt(step, 'got'));
}

export async function exerciseFloor(kubeconfig: string): Promise<void> {
  const inCluster = ['--cluster', `--kubeconfig=${kubeconfig}`];
  expect(await outcomesOf(...inCluster)).toEqual(await outcomesOf());
  // The thefts were staged, so no report has them.
  const rejections = listAt(await jsonOf('review', ...inCluster), 'rejections');
  expect(rejections.filter((each) => textAt(each, 'name') === 'ledger')).toEqual([]);
}
