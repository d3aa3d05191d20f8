/** Adds `--live` to the commands that read lockwarden's records. */
import { CliCommand } from '../../commands/cli/command.ts';
import { commandAdders } from '../../commands/cli/seams.ts';
import { liveSources } from '../../inspect/logs/seams.ts';

/** The names of those commands. Those that the program does not have are skipped. */
const readers = ['review', 'show', 'ui'];

export function plugIn(): void {
  commandAdders.push(addToReaders);
  liveSources.add(async () => ({ liveSource: (await loadSource()).readApiSource }));
}

const loadSource = () => import('./source.ts');

function addToReaders(command: CliCommand): void {
  if (readers.includes(command.name())) addLiveFlags(command);
  for (const each of command.commands) if (each instanceof CliCommand) addToReaders(each);
}

/** Declares `--live`, and the flags that say how to reach the read API. */
function addLiveFlags(command: CliCommand): void {
  command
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
    .optionsGroup('Options:')
    // Before the command contacts a cluster.
    .hook('preAction', async () => {
      if (command.getOptionValue('live') === true) (await loadSource()).checkReadApiFlags(command.opts());
    });
}
