/** The command line of `npm run deploy`. */
import { Command, Option } from 'commander';
import { foldersOf } from '../../src/commands/install/components.ts';
import type { SharedFlags } from '../../src/commands/install/command.ts';
import { withSharedFlags } from '../../src/commands/install/flags.ts';
import { parseNamespace } from '../../src/webhook/replica/config.ts';
import { registryOption } from '../image/ship.ts';

export interface DeployOptions {
  /** The repository of the image, without a tag. */
  readonly repository: string;
  /** The kind cluster to load the image into; null: it is pushed. */
  readonly kind: string | null;
  readonly context: string | null;
  /** Null: where lockwarden is installed, else lockwarden-system. */
  readonly namespace: string | null;
  /** Relative to manifests/components. */
  readonly components: readonly string[];
  /** Null: those of the installed pods. */
  readonly pullSecret: string | null;
  readonly print: boolean;
}

interface Flags extends SharedFlags {
  readonly registry?: string;
  readonly kind?: string;
  readonly context?: string;
  readonly namespace?: string;
  readonly print?: true;
}

/** @throws CommanderError after printing the help or what is wrong; LockwardenError `UsageInvalid` */
export function deployOptionsOf(args: readonly string[]): DeployOptions {
  const command = withSharedFlags(new Command('npm run deploy --'))
    .description('Build the image of this checkout, bring it to a cluster, and install lockwarden with it.')
    .addOption(registryOption())
    .addOption(
      new Option('--kind [cluster]', 'load it into a kind cluster instead')
        .preset('kind')
        .conflicts('registry'),
    )
    .option('-n, --namespace <name>', 'by default where lockwarden is installed, else lockwarden-system')
    .option('--context <name>', 'by default the current one, or that of the kind cluster')
    .option('--print', 'ship the image, and print the manifests instead of applying them')
    .addHelpText(
      'after',
      '\nEach run names all its components. Give --audit-only until you enforce, and never after that: it would end the rejections.',
    )
    .exitOverride()
    .parse(args, { from: 'user' });
  const flags = command.opts<Flags>();
  const { registry, kind = null } = flags;
  if (registry === undefined && kind === null) command.error('error: give --registry PREFIX or --kind');
  return {
    repository: `${registry ?? 'localhost'}/lockwarden`,
    kind,
    context: flags.context ?? (kind === null ? null : `kind-${kind}`),
    namespace: flags.namespace === undefined ? null : parseNamespace(flags.namespace),
    components: foldersOf([...(flags.component ?? []), ...(flags.auditOnly === true ? ['audit-only'] : [])]),
    pullSecret: flags.pullSecret ?? null,
    print: flags.print ?? false,
  };
}
