/** `lockwarden test --cluster`: connects, and runs the suites there. */
import { kubeconfigOf, type KubeconfigFlags } from '../../inspect/cluster/reading/connect.ts';
import type { Clock } from '../../runtime/clock.ts';
import { showProgress } from '../../text/print/progress.ts';
import { printable } from '../../text/print/text.ts';
import type { CommandIo } from '../cli/io.ts';
import { readTestInstallation } from './installation.ts';
import { LiveSuiteRunner } from './live/run.ts';
import { TestSession } from './live/session.ts';
import type { SuiteResult } from './result.ts';
import type { Suite } from './suite.ts';

export async function runOnCluster(
  suites: readonly Suite[],
  settings: KubeconfigFlags & { readonly scale: number },
  io: Pick<CommandIo, 'stderr'> & {
    readonly clock: Pick<Clock, 'monotonicMs'>;
    readonly signal: AbortSignal;
  },
): Promise<readonly SuiteResult[]> {
  const session = new TestSession(kubeconfigOf(settings), io.clock, io.signal);
  const output = showProgress(io.stderr);
  const runner = new LiveSuiteRunner(session, output, () => readTestInstallation(session.admin));
  try {
    return await runner.run(suites, settings.scale);
  } finally {
    session.admin.close();
    output.done();
    for (const note of runner.notes) io.stderr.write(`lockwarden: ${printable(note)}\n`);
  }
}
