/** The command line of `npm run deploy`. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { parseNamespace } from '../../src/webhook/replica/config.ts';
import { root } from '../render.ts';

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

interface Flags {
  readonly registry?: string;
  readonly kind?: string;
  readonly context?: string;
  readonly namespace?: string;
  readonly component?: readonly string[];
  readonly pullSecret?: string;
  readonly auditOnly?: true;
  readonly print?: true;
}

/** @throws CommanderError after printing the help or what is wrong; LockwardenError `UsageInvalid` */
export function deployOptionsOf(args: readonly string[]): DeployOptions {
  const components = [...readdirSync(join(root, 'manifests/components')), 'monitoring'];
  const command = new Command('npm run deploy --')
    .description('Build the image of this checkout, bring it to a cluster, and install lockwarden with it.')
    .option('--registry <prefix>', 'push the image as PREFIX/lockwarden', registryOf)
    .addOption(
      new Option('--kind [cluster]', 'load it into a kind cluster instead')
        .preset('kind')
        .conflicts('registry'),
    )
    .option(
      '--pull-secret <name>',
      'the Secret in lockwarden’s namespace with which pods pull the image',
      secretOf,
    )
    .option('--audit-only', 'record violations, and reject none')
    .addOption(
      new Option('--component <names...>', 'folders of manifests/components, or monitoring').choices(
        components,
      ),
    )
    .option('-n, --namespace <name>', 'by default where lockwarden is installed, else lockwarden-system')
    .option('--context <name>', 'by default the current one, or that of the kind cluster')
    .option('--print', 'ship the image, and print the manifests instead of applying them')
    .exitOverride()
    .parse(args, { from: 'user' });
  const flags = command.opts<Flags>();
  const { registry, kind = null } = flags;
  if (registry === undefined && kind === null) command.error('error: give --registry PREFIX or --kind');
  // The alerts and the dashboard are useless without the metrics.
  const named = (flags.component ?? []).flatMap((each) =>
    each === 'monitoring' ? ['../monitoring', 'service-monitor'] : each,
  );
  const chosen = [...named, ...(flags.auditOnly ? ['audit-only'] : [])];
  return {
    repository: `${registry ?? 'localhost'}/lockwarden`,
    kind,
    context: flags.context ?? (kind === null ? null : `kind-${kind}`),
    namespace: flags.namespace === undefined ? null : parseNamespace(flags.namespace),
    // host-network replaces the list of ports, so it must come after gke and before read-api. The alphabet ensures that.
    components: [...new Set(chosen)].sort(),
    pullSecret: flags.pullSecret ?? null,
    print: flags.print ?? false,
  };
}

function registryOf(value: string): string {
  if (/^[\w][\w.-]*(:\d+)?(\/[a-z0-9][a-z0-9._-]*)*\/?$/.test(value)) return value.replace(/\/$/, '');
  throw new InvalidArgumentError('Give a host and a path without a tag, such as registry.example/team.');
}

function secretOf(value: string): string {
  if (/^[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?$/.test(value)) return value;
  throw new InvalidArgumentError('Give the name of a Secret, such as registry.');
}
