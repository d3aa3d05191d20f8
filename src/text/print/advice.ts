/** Prints the commands that lockwarden advises, so that they can be pasted, and reach the cluster that the user has asked about. */
import type { Step } from '../../core/step.ts';
import { quoteForShell } from './shell.ts';
import { printable } from './text.ts';

/** The values of the flags that advised commands need in order to reach the user's cluster and installation. */
export type AdviceTarget = Readonly<
  Partial<Record<'kubeconfig' | 'context' | 'ownNamespace', string | undefined>>
>;

/** What the user has named. A process runs one command, so it has one target, as it has one standard output. */
let named: AdviceTarget = {};
let reader: 'user' | 'anybody' = 'user';

/** @param readBy `anybody` in a replica, which stores its advice for people who have other kubeconfigs */
export function setAdviceTarget(target: AdviceTarget, readBy: typeof reader = 'user'): void {
  named = target;
  reader = readBy;
}

/** Stops adding a namespace to advice, for a `-n` that turns out not to name lockwarden's namespace. */
export function omitNamespaceFromAdvice(): void {
  named = { ...named, ownNamespace: undefined };
}

const clusterFlags = { kubeconfig: '--kubeconfig', context: '--context' };

/** The subcommands of lockwarden that take flags for the target, and their names for those flags. */
const subcommands: readonly (readonly [names: string, flags: AdviceTarget])[] = [
  [
    'certs rotate, certs status, install, render, resume, serve, status, suspend, uninstall',
    { ...clusterFlags, ownNamespace: '--namespace' },
  ],
  [
    'diagnose, explain, locks, preflight, release, review, review show, review timeline, ui',
    { ...clusterFlags, ownNamespace: '--lockwarden-namespace' },
  ],
  ['fence, fence prove, fence suggest, test --cluster', clusterFlags],
  ['lint, replay', { ownNamespace: '--lockwarden-namespace' }],
];

const flagsByCommand = new Map<string, AdviceTarget>([
  ['kubectl', clusterFlags],
  ['helm', { ...clusterFlags, context: '--kube-context' }],
  ...subcommands.flatMap(([names, flags]) =>
    names.split(', ').map((name) => [`lockwarden ${name}`, flags] as const),
  ),
]);

/** The words with which advised commands begin. */
export const commandNames: readonly string[] = [...flagsByCommand.keys()];

/** Quotes a step for the shell, and inserts the target's flags, such as `--context`, after its program and subcommand. */
export function formatStep(step: Step, readBy = reader): string {
  // The command is the program with up to two words of a known subcommand, as in `lockwarden certs rotate`.
  const length = [3, 2].find((count) => flagsByCommand.has(step.slice(0, count).join(' '))) ?? 1;
  const command = step.slice(0, length).join(' ');
  const args = step.slice(length);
  const names = readBy === 'user' ? (flagsByCommand.get(command) ?? {}) : {};
  const hasNamespace = names.ownNamespace === '--namespace' && args.includes('-n');
  return printable([command, ...flagsFor(hasNamespace ? clusterFlags : names), ...args.map(quote)].join(' '));
}

function quote(argument: string): string {
  return /^-[a-zA-Z]?$|^--[\w=,./:-]+$/.test(argument) ? argument : quoteForShell(argument);
}

function flagsFor(names: AdviceTarget): readonly string[] {
  return (['kubeconfig', 'context', 'ownNamespace'] as const).flatMap((key) =>
    names[key] && named[key] ? `${names[key]}=${quoteForShell(named[key])}` : [],
  );
}

type Values = readonly (string | readonly string[])[];

/**
 * Formats the step that a template spells, such as shellStep`kubectl -n ${namespace} get pods`. Only the template's own spaces separate
 * arguments, so a value stays within one. A list gives one for each item. Call it in a function: no target is known while modules load.
 */
export function shellStep(template: TemplateStringsArray, ...values: Values): string {
  // Null is an argument that nothing has begun. An empty value does begin one, or its flag would take the next argument.
  const words: (string | null)[] = [null];
  const literal = (text: string) => text.split(' ').map((word) => (word === '' ? null : word));
  const pieces = template.flatMap((text, index) => [literal(text), [values[index] ?? []].flat()]);
  for (const [first = null, ...others] of pieces) {
    if (first !== null) words.push(`${words.pop() ?? ''}${first}`);
    words.push(...others);
  }
  return formatStep(words.filter((word) => word !== null));
}

/** Like `shellStep`, in backticks, for the middle of a sentence. */
export function inlineStep(template: TemplateStringsArray, ...values: Values): string {
  return `\`${shellStep(template, ...values)}\``;
}

/** The sentence that follows a quoted answer of the webhook, which knows no context. There is none if the user has named no cluster. */
export function quotedStepNote(): readonly string[] {
  const flags = printable(flagsFor(clusterFlags).join(' '));
  return flags === '' ? [] : [`If you run a command from such a message, add \`${flags}\`.`];
}
