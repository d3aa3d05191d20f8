/** Helpers for declaring commands, their flags and their actions. */
import {
  Command,
  InvalidArgumentError,
  Option,
  type AddHelpTextContext,
  type AddHelpTextPosition,
  type ErrorOptions,
  type Help,
  type ParseOptionsResult,
} from 'commander';
import { lockArgumentForms } from '../../core/names/kind-names.ts';
import { mayMeanOpposite } from '../../text/input/nearest.ts';
import { TerminalWidthHelp, wrapHelpParagraphs } from './help.ts';
import { moveCommandFirst } from './leading-flags.ts';
import { withVariableNames, rewordVariableError, variableOf } from './variables.ts';
import { processIo, type CommandIo } from './io.ts';

export const defaultOwnNamespace = 'lockwarden-system';

export const lockArgumentHelp = `${lockArgumentForms}, also KIND/NAMESPACE/NAME`;

/** `-o text` and `-o table` both select a command's default output, so that nobody has to remember which word it uses. */
const usualOutputs = ['text', 'table'];

/** Whether a command contacts a cluster, given its flags and arguments. */
type ReadsCluster = (given: Readonly<Record<string, unknown>>) => boolean;

/** Commander's `Command`, with the flags, help and error messages that lockwarden's commands share. */
export class CliCommand extends Command {
  exitCode = 0;
  /** The subcommand that was run, such as `lockwarden certs status`. */
  running = 'lockwarden';
  /**
   * Commander's key for the flag that names lockwarden's namespace, and whether its default may be looked up in the cluster. Null if the
   * command never looks it up.
   */
  #ownNamespace: { readonly key: string; readonly readsCluster: ReadsCluster } | null = null;
  #argumentHint: string | null = null;

  override createCommand(name?: string): CliCommand {
    return new CliCommand(name);
  }

  override createHelp(): Help {
    return Object.assign(new TerminalWidthHelp(), this.configureHelp());
  }

  override addHelpText(
    position: AddHelpTextPosition,
    text: string | ((context: AddHelpTextContext) => string),
  ): this {
    return super.addHelpText(position, (context) =>
      wrapHelpParagraphs(typeof text === 'string' ? text : text(context)),
    );
  }

  get fullName(): string {
    return this.parent instanceof CliCommand ? `${this.parent.fullName} ${this.name()}` : this.name();
  }

  /**
   * Sets the command's action: a function that resolves to the exit code. It is loaded lazily, so that help and usage errors need not wait
   * for the Kubernetes client to load.
   */
  runs(load: () => Promise<(options: never, io: CommandIo) => Promise<number>>): this {
    return this.action(async () => {
      const program = this.#program();
      program.running = this.fullName;
      const run = await load();
      try {
        const options = { ...this.given(), findsOwnNamespace: this.#findsOwnNamespace() };
        program.exitCode = await run(options as never, processIo());
      } catch (error) {
        throw withVariableNames(error, this);
      }
    });
  }

  /** The values of the flags and positional arguments, by name. */
  given(): Readonly<Record<string, unknown>> {
    const values: readonly unknown[] = this.processedArgs;
    const named = this.registeredArguments.map(
      (argument, index) => [argument.name(), values[index]] as const,
    );
    return { ...this.opts(), ...Object.fromEntries(named.filter(([, value]) => value !== undefined)) };
  }

  override error(message: string, options?: ErrorOptions): never {
    const hint = options?.code === 'commander.excessArguments' ? this.#argumentHint : null;
    const next = hint ?? `see \`${this.fullName} --help\``;
    return super.error(`${rewordVariableError(withoutOppositeHint(message))}\n(${next})`, options);
  }

  /** Sets the hint that follows the error about too many arguments. */
  argumentHint(hint: string): this {
    this.#argumentHint = hint;
    return this;
  }

  /** Declares the arguments that name a lock, as one word or two. */
  lockArguments(help = lockArgumentHelp): this {
    return this.argument('<lock>', help).argument(
      '[name]',
      'the lock’s name, if you write the lock as two words: lease NAME',
    );
  }

  /** Accepts `-f FILE` for a file argument, because people know that flag from kubectl. */
  filenameFlag(): this {
    return this.option(
      '-f, --filename <path>',
      'another way to give a file or folder, as with kubectl; may be repeated',
      collectRepeatedFlag,
    );
  }

  /** Appends the files given with `-f` to the positional arguments, so that commander does not report a missing argument. */
  override parseOptions(args: string[]): ParseOptionsResult {
    const commands = this.commands.map((each) => each.name());
    const parsed = super.parseOptions(this.#withoutEqualsSigns(moveCommandFirst(args, commands)));
    this.#rejectOpposites(args);
    const { filename = [] } = this.opts<{ readonly filename?: readonly string[] }>();
    return { ...parsed, operands: [...parsed.operands, ...filename] };
  }

  /** Fails for a flag together with its `--no-` form. Commander would silently take the last. */
  #rejectOpposites(args: readonly string[]): void {
    for (const { long = '' } of this.options.filter(({ negate }) => negate)) {
      const opposite = long.replace('--no-', '--');
      if (args.includes(long) && args.includes(opposite))
        this.error(`error: option '${opposite}' cannot be used with option '${long}'`);
    }
  }

  /** Rewrites `-o=json` to `-o json`, as kubectl reads it. Commander would take `=json` as the value. */
  #withoutEqualsSigns(args: readonly string[]): string[] {
    const takesValue = (name = ''): boolean =>
      this.options.some(({ short, long, required }) => required && [short, long].includes(name));
    const end = args.includes('--') ? args.indexOf('--') : args.length;
    return args.flatMap((arg, index) => {
      const isFlag = index < end && !takesValue(args[index - 1]);
      return isFlag && arg[2] === '=' && takesValue(arg.slice(0, 2))
        ? [arg.slice(0, 2), arg.slice(3)]
        : [arg];
    });
  }

  /** Declares `--kubeconfig` and `--context`. `when` is put before the help texts, for example "with --cluster: ". */
  clusterFlags(when = ''): this {
    return this.addOption(envFlag('--kubeconfig <file>', `${when}kubeconfig of the cluster`)).addOption(
      envFlag('--context <name>', `${when}context of the kubeconfig`),
    );
  }

  /** Declares `-n` as lockwarden's own namespace, for commands about lockwarden itself, such as `status`. */
  ownNamespaceFlag(readsCluster: ReadsCluster = () => true, help = 'lockwarden’s own namespace'): this {
    return this.#namespaceOption(envFlag('-n, --namespace <name>', help), readsCluster);
  }

  /** Declares `--lockwarden-namespace`, for commands whose `-n` is the namespace of a lock. */
  lockwardenNamespaceFlag(when = '', readsCluster: ReadsCluster = () => true): this {
    const option = new Option('--lockwarden-namespace <name>', `${when}lockwarden’s own namespace`);
    return this.#namespaceOption(option.env('LOCKWARDEN_NAMESPACE'), readsCluster);
  }

  /**
   * Adds the flag that names lockwarden's namespace. Call `clusterFlags` first: the default is looked up in the cluster only if the command
   * has `--kubeconfig`.
   */
  #namespaceOption(option: Option, readsCluster: ReadsCluster): this {
    if (!this.options.some(({ long }) => long === '--kubeconfig'))
      return this.addOption(option.default(defaultOwnNamespace));
    this.#ownNamespace = { key: option.attributeName(), readsCluster };
    const description = `where lockwarden is installed, else ${defaultOwnNamespace}`;
    return this.addOption(option.default(defaultOwnNamespace, description));
  }

  #findsOwnNamespace(): boolean {
    if (this.#ownNamespace === null) return false;
    const { key, readsCluster } = this.#ownNamespace;
    return this.getOptionValueSource(key) === 'default' && readsCluster(this.given());
  }

  /** Declares `-o`. The first format is the default. */
  outputFlag(...formats: readonly [string, ...string[]]): this {
    const option = new Option('-o, --output <format>', 'output format').choices(formats).default(formats[0]);
    const parse = (text: string): string => {
      if (formats.includes(text)) return text;
      if (usualOutputs.includes(text)) return formats[0];
      throw new InvalidArgumentError(`Allowed choices are ${formats.join(', ')}.`);
    };
    return this.addOption(option.argParser(parse));
  }

  #program(): CliCommand {
    return this.parent instanceof CliCommand ? this.parent.#program() : this;
  }
}

/**
 * Removes a "Did you mean" that may name the opposite. Commander would suggest `--force` for `--no-force`, and `suspend` for `unsuspend`.
 */
function withoutOppositeHint(message: string): string {
  return message.replace(
    /'([^']+)'\n\(Did you mean (?:one of )?(.+)\?\)$/,
    (all, typed: string, names: string) =>
      names.split(', ').some((name) => mayMeanOpposite(typed, name)) ? `'${typed}'` : all,
  );
}

/** A flag that a variable can set too. */
export function envFlag(flags: string, description: string): Option {
  const option = new Option(flags, description);
  return option.env(variableOf(`--${option.name()}`));
}

/** Lists a flag's values for help and shell completion only. The command validates the value itself, so it can accept a list. */
export function withSuggestedValues(option: Option, words: readonly string[]): Option {
  return option.choices(words).argParser((text: string) => text);
}

/** A flag that takes `true` or `false`, also from its variable. Given alone, it means true. */
export function booleanFlag(name: string, description: string): Option {
  return envFlag(`${name} [boolean]`, description).preset('true').argParser(booleanOf);
}

/** Parses `true` or `false`. For a plain on/off flag, commander would take even `false` in its variable as true. */
function booleanOf(value: string): boolean {
  if (value === 'true') return true;
  if (value === 'false') return false;
  throw new InvalidArgumentError('Give true or false.');
}

/** Collects the values of a flag that may be repeated. A variadic flag of commander would also consume the positional argument after it. */
export function collectRepeatedFlag(value: string, before: readonly string[] = []): readonly string[] {
  return [...before, value];
}

/** Declares `--fail-on`, whose value is a comma-separated list. `what` names that value in the help. */
export function failOnFlag(what: string, words: readonly string[]): Option {
  const description = 'exit with 3 if one of these is found; separate several by commas';
  // A repeated `--fail-on` adds to the earlier values. If it replaced them, a check in CI could pass by mistake.
  const add = (text: string, before?: string): string => (before === undefined ? text : `${before},${text}`);
  return withSuggestedValues(new Option(`--fail-on <${what}>`, description), words).argParser(add);
}

/** Declares an `-A` that has no effect, for commands that show all namespaces anyway. kubectl users tend to type it. */
export function allNamespacesFlag(): Option {
  return new Option('-A, --all-namespaces', 'all namespaces, which is the default').conflicts('namespace');
}
