/** The flags and help of `lockwarden review` and its subcommands. */
import { Option, type Command } from 'commander';
import { defaultLimit } from './limit.ts';
import { enforcementActions } from '../../core/reasons.ts';
import { failOnFlag, lockArgumentHelp, allNamespacesFlag, type CliCommand } from '../cli/command.ts';

export function addReviewCommands(program: CliCommand): void {
  const review = withSources(program.command('review'))
    .description('Show which writes to locks were rejected, from lockwarden’s logs: who, what, why.')
    .enablePositionalOptions()
    .hook('preSubcommand', rejectLeadingFlags)
    .argument('[files...]', 'logs, or saved output of `-o json`; `-` is standard input')
    .option('-n, --namespace <name>', 'only locks of this namespace')
    .addOption(allNamespacesFlag())
    .option('--lock <lock>', 'only this lock: lease/NAME, KIND/NAMESPACE/NAME, or a name')
    .option('--reason <reason>', 'only this reason, such as PrematureTakeover, or this rule, such as U15')
    .option('--holder <identity>', 'only if this identity is the holder or the would-be holder')
    .option('-f, --follow', 'keep printing new rejections', false)
    .option(
      '--limit <count>',
      'how many of the newest to show; the default is only for -o table, and prefers thefts to harmless writes',
      defaultLimit,
    )
    .hook('preAction', withoutDefault('limit'))
    .addOption(failOnFlag('enforcements', [...enforcementActions, 'any']).conflicts('follow'))
    .addOption(
      new Option(
        '--may-enforce',
        'say whether enforcing would have rejected anybody; by default in the last 7d',
      )
        .implies({ cluster: true })
        .conflicts(['follow', 'failOn', 'live', 'lock', 'reason', 'holder']),
    )
    .outputFlag('table', 'wide', 'json', 'yaml', 'csv', 'policies')
    .addHelpText('after', reviewExamples)
    .runs(async () => (await import('./review.ts')).runReviewCommand);

  withSources(review.command('show'))
    .description('Explain one rejection: what happened, and what to do.')
    .argument('<uid>', 'the UID of the rejection, or its beginning; `review -o wide` lists the UIDs')
    .argument('[files...]', 'logs, or saved output of `-o json`; `-` is standard input')
    .option('-n, --namespace <name>', 'only locks of this namespace')
    .addOption(allNamespacesFlag())
    .outputFlag('text', 'json', 'yaml', 'policies')
    .addHelpText('after', showExamples)
    .runs(async () => (await import('./show.ts')).runReviewShowCommand);

  withSources(review.command('timeline'))
    .description('Draw who held a lock when, with gaps and rejections.')
    .argument('<lock>', lockArgumentHelp)
    .argument('[files...]', 'logs, or saved output of `-o json`; `-` is standard input')
    .option('-n, --namespace <name>', 'the lock’s namespace', 'default')
    .hook('preAction', withoutDefault('namespace'))
    .outputFlag('text', 'html', 'json')
    .addHelpText('after', timelineExamples)
    .runs(async () => (await import('./timeline.ts')).runReviewTimelineCommand);
}

/**
 * Makes a hook that unsets an option unless the user gave it, for a default that acts unlike a given value. That of `-n`, for example, must
 * not conflict with `lease/team/orders`.
 */
function withoutDefault(key: string): (command: Command) => void {
  return (command) => {
    if (command.getOptionValueSource(key) === 'default') command.setOptionValue(key, undefined);
  };
}

/** Fails for a flag before `show` or `timeline`, which would otherwise be ignored. */
function rejectLeadingFlags(review: Command, subcommand: Command): void {
  const given = review.options.find(
    (option) => review.getOptionValueSource(option.attributeName()) === 'cli',
  );
  if (given !== undefined)
    subcommand.error(`error: write option '${given.long}' after '${subcommand.name()}'`);
}

function withSources(command: CliCommand): CliCommand {
  return command
    .option(
      '--cluster',
      'read the logs of all replicas of a cluster, and the stored summary of logs that are gone',
      false,
    )
    .option('--since <time>', 'the start of the period: 12h or 7d ago, 22:00, 2026-03-01, 2026-03-01T22:00')
    .addOption(
      new Option('--until <time>', 'its end, in the same forms; a date includes that day').conflicts([
        'follow',
        'mayEnforce',
      ]),
    )
    .option('--no-dry-runs', 'leave out dry runs')
    .clusterFlags('with --cluster: ')
    .lockwardenNamespaceFlag('with --cluster: ', ({ cluster, live }) => cluster === true || live === true);
}

const exitCodes = `Exit codes:
  0  the logs were read
  1  they could not be read, or lack the requested UID or lock
  2  wrong usage`;

const reviewExamples = `
Examples:
  lockwarden review --cluster --since 7d --fail-on Deny
  lockwarden review --live -n team --service-account reader
  lockwarden review --cluster --reason PrematureTakeover
  lockwarden review --cluster --since 7d -o csv > rejected.csv
  The last hour, of all replicas:
    lockwarden review --cluster --since 1h
  Last night, without dry runs:
    lockwarden review --cluster --since 22:00 --until 06:00 --no-dry-runs
  Whether it is safe to enforce in one namespace:
    lockwarden review --may-enforce -n team
  As it happens:
    lockwarden review --cluster -f -n team
  From files, merged by time, and with the UIDs:
    lockwarden review a.log b.log -o wide

Dates and times are local, unless they end in Z or an offset such as +01:00. Reports show UTC.

Choose --cluster if you may read lockwarden’s logs. Otherwise choose --live, which knows only the time since the replicas started. The
command skips lines that other programs wrote, and counts lines that were cut off.

With --fail-on, a filter that can match nothing is wrong usage, because the check would always pass. That is an unknown --reason, or a
namespace or lock that is in no record and that the cluster shows not to exist.

Exit codes:
  0  the logs were read; with --may-enforce, the answer is yes
  1  they could not be read, an export is not whole, or --fail-on has seen nothing
     or not all of --since; with --may-enforce, the answer is not known
  2  wrong usage
  3  --fail-on found a violation that was no dry run; with --may-enforce, the answer is no`;

const showExamples = `
Examples:
  lockwarden review show 8f14e45f --cluster
  lockwarden review show 8f14e45f --live -n team --service-account reader
  lockwarden review show 8f14e45f-ceea-4e1c-9f3d-0a1b2c3d4e5f replica-*.log
  Write an exemption, which you should read before you apply it:
    lockwarden review show 8f14e45f --cluster -o policies > exemption.yaml

${exitCodes}`;

const timelineExamples = `
Examples:
  lockwarden review timeline lease/orders -n team --cluster --since 6h
  lockwarden review timeline lease/orders -n team -o html replica-*.log > orders.html

The HTML file needs nothing else and runs no script.

${exitCodes}`;
