/** `lockwarden explain`: shows the settings of a lock, which policy each comes from, and whether a takeover would be rejected now. */
import { withKubeClient } from '../../inspect/cluster/reading/connect.ts';
import { readLockExplanation } from './read-explanation.ts';
import { terminalWidth } from '../../text/print/terminal.ts';
import type { CommandIo } from '../cli/io.ts';
import { locateLock, type LockArgumentOptions } from '../cli/lock-name.ts';
import { renderExplanation, type OutputFormat } from './render.ts';
import { ownNamespaceOf } from '../cli/own-namespace.ts';

interface ExplainOptions extends LockArgumentOptions {
  /** lockwarden's own namespace. No policy applies to the locks in it. */
  readonly lockwardenNamespace: string;
  readonly output: OutputFormat;
}

export async function runExplainCommand(options: ExplainOptions, io: CommandIo): Promise<number> {
  const { lock, config } = locateLock(options);
  const ownNamespace = await ownNamespaceOf(options, options.lockwardenNamespace);
  return withKubeClient(config, async (client) => {
    const scope = { client, clock: io.clock, namespace: lock.namespace, ownNamespace };
    io.stdout.write(
      renderExplanation(await readLockExplanation(scope, lock, io), options.output, terminalWidth(io.stdout)),
    );
    return 0;
  });
}
