/** Helpers for declaring commands, their flags and their actions. */
import { Command, InvalidArgumentError, Option, type ErrorOptions, type ParseOptionsResult } from 'commander';

/** A commander command with methods for shared flags. */
export class CliCommand extends Command {
  /** The exit code of the subcommand that ran. */
  exitCode = 0;
  /** The command that ran, by its full name: `lockwarden certs status`. */
  running = 'lockwarden';

  override createCommand(name?: string): CliCommand {
    return new CliCommand(name);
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
      const run = await load();
      program.exitCode = await run(this.given() as never);
    });
  }

  /** Flags and arguments as one object. */
  given(): object {
    const values: readonly unknown[] = this.processedArgs;
    const named = this.registeredArguments.map(
      (argument, index) => [argument.name(), values[index]] as const,
    );
    return { ...this.opts(), ...Object.fromEntries(named.filter(([, value]) => value !== undefined)) };
  }

  override error(message: string, options?: ErrorOptions): never {
    return super.error(`${message}\n(see \`${this.fullName} --help\`)`, options);
  }

  /** Arguments that name one lock, in any form that lockwarden or kubectl prints. */
  lockArguments(): this {
    return this.argument(
      '<lock>',
      'lease/NAME, configmap/NAME or endpoints/NAME, also KIND/NAMESPACE/NAME',
    ).argument('[name]', 'the name, if only the kind comes before it: lease NAME');
  }

  /** `-f FILE`, which people know from kubectl, for commands that take files as arguments. */
  filenameFlag(): this {
    return this.option('-f, --filename <path>', 'the same as an argument; may be repeated', collected);
  }

  /** Adds the files of `-f` before commander counts the arguments. */
  override parseOptions(args: string[]): ParseOptionsResult {
    const parsed = super.parseOptions(args);
    const { filename = [] } = this.opts<{ readonly filename?: readonly string[] }>();
    return { ...parsed, operands: [...parsed.operands, ...filename] };
  }

  /** `--kubeconfig` and `--context`. `when` begins their descriptions. */
  clusterFlags(when = ''): this {
    return this.addOption(flag('--kubeconfig <file>', `${when}kubeconfig of the cluster`)).addOption(
      flag('--context <name>', `${when}context of the kubeconfig`),
    );
  }

  /** `-n` for commands that are about lockwarden itself. */
  ownNamespaceFlag(): this {
    return this.addOption(
      flag('-n, --namespace <name>', 'lockwarden’s own namespace').default('lockwarden-system'),
    );
  }

  /** The flag for lockwarden's own namespace, for commands whose `-n` is the namespace of a lock. */
  lockwardenNamespaceFlag(when = ''): this {
    const option = new Option('--lockwarden-namespace <name>', `${when}lockwarden’s own namespace`);
    return this.addOption(option.env('LOCKWARDEN_NAMESPACE').default('lockwarden-system'));
  }

  /** `-o`; the first format is the default. */
  outputFlag(...formats: readonly [string, ...string[]]): this {
    return this.addOption(
      new Option('-o, --output <format>', 'output format').choices(formats).default(formats[0]),
    );
  }

  #program(): CliCommand {
    return this.parent instanceof CliCommand ? this.parent.#program() : this;
  }
}

/** A flag that can also be set by an environment variable: `--health-port` by LOCKWARDEN_HEALTH_PORT. */
export function flag(flags: string, description: string): Option {
  const option = new Option(flags, description);
  return option.env(`LOCKWARDEN_${option.name().toUpperCase().replaceAll('-', '_')}`);
}

/** Lists an option's values for help and completion only. The command validates the value itself, so it can accept a list. */
export function withWords(option: Option, words: readonly string[]): Option {
  return option.choices(words).argParser((text: string) => text);
}

/** A flag that is given without a value, or with `true` or `false`. */
export function booleanFlag(name: string, description: string): Option {
  return flag(`${name} [boolean]`, description).preset('true').argParser(booleanOf);
}

/** For a flag without a value, commander would treat any environment value as true, even `false`. */
function booleanOf(value: string): boolean {
  if (value === 'true') return true;
  if (value === 'false') return false;
  throw new InvalidArgumentError('Give true or false.');
}

/** Collects a repeated flag. A variadic flag would also consume the argument after it. */
export function collected(value: string, before: readonly string[] = []): readonly string[] {
  return [...before, value];
}
