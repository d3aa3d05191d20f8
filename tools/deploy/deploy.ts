/** `npm run deploy`: ships the image of this checkout with crane or Docker, and runs the installer. Only `--print` writes to standard output. */
import '../with-extras.ts';
import { CommanderError } from 'commander';
import { processIo } from '../../src/commands/cli/io.ts';
import { install } from '../../src/commands/install/install.ts';
import { printManifests } from '../../src/commands/install/print.ts';
import type { InstallRequest } from '../../src/commands/install/plan.ts';
import { exitCodeOf, messageOf } from '../../src/runtime/errors.ts';
import { shipToKind, shipToRegistry } from '../image/ship.ts';
import { deployOptionsOf, type DeployOptions } from './flags.ts';
import { setAdviceTarget } from '../../src/text/print/advice.ts';

function deploy(options: DeployOptions): Promise<number> {
  const { context, namespace, pullSecret } = options;
  const request: InstallRequest = {
    cluster: context === null ? {} : { context },
    namespace,
    // Each run names all its components.
    components: { added: options.components, removed: [], keepsInstalled: false },
    pullSecret,
    resolveImage: async () => `${options.repository}:${await ship(options)}`,
    nodeImage: null,
  };
  setAdviceTarget(request.cluster);
  const io = processIo();
  return options.print ? printManifests(request, io) : install(request, { ...io, stdout: io.stderr });
}

/** Builds the image, and pushes or loads it. Resolves to its tag. */
function ship({ repository, kind }: DeployOptions): Promise<string> {
  return kind === null ? shipToRegistry(repository) : shipToKind(repository, kind);
}

try {
  process.exitCode = await deploy(deployOptionsOf(process.argv.slice(2)));
} catch (error) {
  if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? 0 : 2;
  else {
    console.error(`deploy: ${messageOf(error)}`);
    process.exitCode = exitCodeOf(error);
  }
}
