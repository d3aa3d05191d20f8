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
import { lockArgumentFormsText } from '../../core/kind-names.ts';
import { TerminalWidthHelp, wrapHelpParagraphs } from './help.ts';
import { moveCommandBeforeFlags } from './leading-flags.ts';
import { nameEnvVariablesInError, rewordInvalidEnvVariableError } from './variables.ts';

export const defaultLockwardenNamespace = 'lockwarden-system';

export const lockArgumentHelp = `${lockArgumentFormsText}, also KIND/NAMESPACE/NAME`;

/** `-o text` and `-o table` both select a command's default output, so that nobody has to remember which word it uses. */
const usualOutputs = ['text', 'table'];

/** Tells from a command's flags and arguments whether it reads a cluster. */
type ReadsCluster = (given: Readonly<Record<string, unknown>>) => boolean;

/** A commander command with methods for shared flags. */
export class CliCommand extends Command {
  /** The exit code of the subcommand that ran. */
  exitCode = 0;
  /** The command that ran, by its full name: `lockwarden certs status`. */
  running = 'lockwarden';
  /** The option that names lockwarden's namespace, if the command has one. */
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
   * Sets the action: a function that takes the flags and named arguments, and resolves to the exit code. It is loaded lazily, so that help
   * and usage errors do not wait for the Kubernetes client to load.
   */
  runs(load: () => Promise<(options: never) => Promise<number>>): this {
    return this.action(async () => {
      const program = this.#program();
      program.running = this.fullName;
      const [run] = await Promise.all([load(), this.#findOwnNamespace()]);
      try {
        program.exitCode = await run(this.given() as never);
      } catch (error) {
        throw nameEnvVariablesInError(error, this);
      }
    });
  }

  /** Flags and arguments as one object. */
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
    return super.error(`${rewordInvalidEnvVariableError(message)}\n(${next})`, options);
  }

  /** What to tell a user who gives an argument that the command does not take. */
  argumentHint(hint: string): this {
    this.#argumentHint = hint;
    return this;
  }

  /** Arguments that name one lock, in any form that lockwarden or kubectl prints. */
  lockArguments(): this {
    return this.argument('<lock>', lockArgumentHelp).argument(
      '[name]',
      'the name, if only the kind comes before it: lease NAME',
    );
  }

  /** `-f FILE`, which people know from kubectl, for commands that take files as arguments. */
  filenameFlag(): this {
    return this.option(
      '-f, --filename <path>',
      'the same as an argument; may be repeated',
      collectRepeatedFlag,
    );
  }

  /** Adds the files of `-f` before commander counts the arguments. */
  override parseOptions(args: string[]): ParseOptionsResult {
    const commands = this.commands.map((each) => each.name());
    const parsed = super.parseOptions(this.#withoutEqualsSigns(moveCommandBeforeFlags(args, commands)));
    const { filename = [] } = this.opts<{ readonly filename?: readonly string[] }>();
    return { ...parsed, operands: [...parsed.operands, ...filename] };
  }

  /** kubectl reads `-o=json` as `-o json`. Commander would take the sign for a part of the value. */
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

  /** Adds `--kubeconfig` and `--context`. `when` is a prefix for their descriptions in the help. */
  clusterFlags(when = ''): this {
    return this.addOption(envFlag('--kubeconfig <file>', `${when}kubeconfig of the cluster`)).addOption(
      envFlag('--context <name>', `${when}context of the kubeconfig`),
    );
  }

  /** `-n` for commands that are about lockwarden itself. */
  ownNamespaceFlag(readsCluster: ReadsCluster = () => true): this {
    return this.#namespaceOption(
      envFlag('-n, --namespace <name>', 'lockwarden’s own namespace'),
      readsCluster,
    );
  }

  /** The flag for lockwarden's own namespace, for commands whose `-n` is the namespace of a lock. */
  lockwardenNamespaceFlag(when = '', readsCluster: ReadsCluster = () => true): this {
    const option = new Option('--lockwarden-namespace <name>', `${when}lockwarden’s own namespace`);
    return this.#namespaceOption(option.env('LOCKWARDEN_NAMESPACE'), readsCluster);
  }

  /**
   * Adds the flag for lockwarden's namespace.
   * Call `clusterFlags` first: a command without those flags never reads a cluster.
   */
  #namespaceOption(option: Option, readsCluster: ReadsCluster): this {
    if (!this.options.some(({ long }) => long === '--kubeconfig'))
      return this.addOption(option.default(defaultLockwardenNamespace));
    this.#ownNamespace = { key: option.attributeName(), readsCluster };
    const description = `where it is installed, else ${defaultLockwardenNamespace}`;
    return this.addOption(option.default(defaultLockwardenNamespace, description));
  }

  /** Asks the cluster for lockwarden's namespace, unless the user has named it. */
  async #findOwnNamespace(): Promise<void> {
    if (this.#ownNamespace === null) return;
    const { key, readsCluster } = this.#ownNamespace;
    if (this.getOptionValueSource(key) !== 'default' || !readsCluster(this.given())) return;
    const { findOwnNamespaceIfReachable: ownNamespaceFor } =
      await import('../inspect/cluster/own-namespace.ts');
    const found = await ownNamespaceFor(this.opts());
    if (found !== null) this.setOptionValueWithSource(key, found, 'implied');
  }

  /** `-o`; the first format is the default. */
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

/** A flag that can also be set by an environment variable: `--health-port` by LOCKWARDEN_HEALTH_PORT. */
export function envFlag(flags: string, description: string): Option {
  const option = new Option(flags, description);
  return option.env(`LOCKWARDEN_${option.name().toUpperCase().replaceAll('-', '_')}`);
}

/** Lists an option's values for help and completion only. The command validates the value itself, so it can accept a list. */
export function withSuggestedValues(option: Option, words: readonly string[]): Option {
  return option.choices(words).argParser((text: string) => text);
}

/** A flag that is given without a value, or with `true` or `false`. */
export function booleanFlag(name: string, description: string): Option {
  return envFlag(`${name} [boolean]`, description).preset('true').argParser(booleanOf);
}

/** For a flag without a value, commander would treat any environment value as true, even `false`. */
function booleanOf(value: string): boolean {
  if (value === 'true') return true;
  if (value === 'false') return false;
  throw new InvalidArgumentError('Give true or false.');
}

/** Collects a repeated flag. A variadic flag would also consume the argument after it. */
export function collectRepeatedFlag(value: string, before: readonly string[] = []): readonly string[] {
  return [...before, value];
}

/** `--fail-on`, which takes a list of `words`. */
export function failOnFlag(what: string, words: readonly string[]): Option {
  const description = 'exit with 3 if one of these is found; separate several by commas';
  // A repeated `--fail-on` adds to the list. If it replaced the list, a CI gate could pass by mistake.
  const add = (text: string, before?: string): string => (before === undefined ? text : `${before},${text}`);
  return withSuggestedValues(new Option(`--fail-on <${what}>`, description), words).argParser(add);
}
