/** `lockwarden ui`: serves a live page of a cluster's locks, with the permissions of the user's kubeconfig. */
import { serveUi, type UiOptions } from './server.ts';
import type { CommandIo } from '../../commands/cli/io.ts';

export async function runUiCommand(options: UiOptions, io: CommandIo): Promise<number> {
  const served = await serveUi(options, io);
  try {
    io.stdout.write(`The locks are shown at ${served.url} until Ctrl-C.\n`);
    await Promise.race([io.interrupted(), served.watching]);
    return 0;
  } finally {
    await served.stop();
  }
}
