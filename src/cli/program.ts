/** The list of commands. Each declares its flags and help in its own folder. Cluster and server flags can also be set by environment variables. */
import { addCerts } from './certs/flags.ts';
import { CliCommand } from './command.ts';
import { addCompletion } from './completion/command.ts';
import { addDiagnose } from './diagnose/flags.ts';
import { addExplain } from './explain/flags.ts';
import { addFence } from './fence/flags.ts';
import { addLocks } from './locks/flags.ts';
import { addLint, addTest, addRender } from './policies/flags.ts';
import { addPreflight } from './preflight/flags.ts';
import { addRelease } from './release/flags.ts';
import { addReplay } from './replay/flags.ts';
import { addReview } from './review/flags.ts';
import { addServing } from './serve/flags.ts';
import { addStatus } from './status/flags.ts';
import { addSuspension } from './suspend/flags.ts';
import { addUi } from './ui/flags.ts';

const examples = `
Examples:
  lockwarden start                                   try it on an embedded control plane
  lockwarden serve                                   guard the cluster it runs in
  lockwarden status                                  whether a cluster is protected, and what is wrong
  lockwarden suspend --reason 'INC-42' --for 2h      stop all refusals; \`lockwarden resume\` ends that
  lockwarden preflight                               check a cluster’s locks before installing it
  lockwarden replay audit.log -f policies/           check the writes in an audit log against policies
  lockwarden locks -A                                every lock: who holds it, and what is wrong with it
  lockwarden diagnose -A                             why leaders lost their locks
  lockwarden ui                                      the same as a live page, with the history of a day
  lockwarden explain lease/my-operator -n team       the settings of a lock, and their origin
  lockwarden release lease/my-operator -n team --reason 'its node is off'
                                                     release a lock by hand
  lockwarden lint policies/                          mistakes in policies, with file and line
  lockwarden test policies/                          test policies with timelines of writes
  lockwarden render policies/                        the admission policies that stand in while lockwarden is down
  lockwarden review --cluster --since 12h            which takeovers were refused, and why
  lockwarden certs status                            certificates, and the state of a rotation
  source <(lockwarden completion bash)               shell completion; also for zsh and fish
  lockwarden serve --kubeconfig F --webhook-url https://10.0.0.7:9443
                                                     guard a cluster from outside`;

/** Nothing is run or loaded before the program parses its arguments. */
export function buildProgram(version: string): CliCommand {
  const program = new CliCommand('lockwarden')
    .description(
      'Makes the Kubernetes API server refuse takeovers that break leader-election lease semantics.',
    )
    .version(version)
    // Needed here and on `review`. Otherwise `review` would consume the flags after `review show`.
    .enablePositionalOptions()
    .exitOverride()
    .addHelpText('after', examples);
  addServing(program);
  addStatus(program);
  addSuspension(program);
  addPreflight(program);
  addReplay(program);
  addLocks(program);
  addDiagnose(program);
  addUi(program);
  addExplain(program);
  addRelease(program);
  addLint(program);
  addTest(program);
  addRender(program);
  addFence(program);
  addReview(program);
  addCerts(program);
  addCompletion(program);
  program
    .command('version')
    .description('Print the version of this command; `lockwarden status` shows those of the replicas.')
    .action(() => void process.stdout.write(`${version}\n`));
  return program;
}
