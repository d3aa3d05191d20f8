/** The flags that `review` and `ui` share, mainly for the replicas' read API. */
import { Option } from 'commander';
import type { CliCommand } from './command.ts';

/** Declares an `-A` that has no effect, for commands that show all namespaces anyway. kubectl users tend to type it. */
export function allNamespacesFlag(): Option {
  return new Option('-A, --all-namespaces', 'all namespaces, which is the default').conflicts('namespace');
}

/** Declares `--live`, and the flags that say how to reach the read API. */
export function addLiveFlags(command: CliCommand): CliCommand {
  return command
    .optionsGroup('With --live:')
    .option('--live', 'use the read API of the replicas instead of logs', false)
    .option('--service-account <name>', 'authenticate as this ServiceAccount: NAME (in -n) or NAMESPACE/NAME')
    .option('--token-file <file>', 'authenticate with this token, whose audience is `lockwarden-review`')
    .option('--server <url>', 'https://HOST:PORT of the read API, instead of a port-forward to each replica')
    .option('--server-name <name>', 'the host name to expect in the read API’s certificate')
    .option('--ca-file <file>', 'the CAs to trust, instead of those that the cluster has for lockwarden')
    .option(
      '--read-port <port>',
      'the read API’s port, if the pods have no port named `review`; by default 9444',
    )
    .optionsGroup('Options:');
}
