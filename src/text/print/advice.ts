/**
 * Sends advised commands to the cluster that the user has asked about. They are found in the finished text, because some come from
 * replicas, which know no context. So write a command without these flags: in backticks, after a colon, or on a line of its own.
 */
import { quoteForShell } from './shell.ts';
import { printable } from './text.ts';

/** The values of the flags that advised commands need in order to reach the user's cluster and installation. */
export type AdviceTarget = Readonly<
  Partial<Record<'kubeconfig' | 'context' | 'ownNamespace', string | undefined>>
>;

/** The target of all advice. A process runs one command, so it has one target, as it has one standard output. */
let target: AdviceTarget = {};

export function setAdviceTarget(next: AdviceTarget): void {
  target = next;
}

/** Stops adding a namespace to advice, for a `-n` that turns out not to name lockwarden's namespace. */
export function forgetAdvisedNamespace(): void {
  target = { ...target, ownNamespace: undefined };
}

const cluster = { kubeconfig: '--kubeconfig', context: '--context' };

/** The words after which flags are inserted, and the names of those flags. The verbs tell a command from a sentence about its program. */
const commands: readonly (readonly [RegExp, AdviceTarget])[] = [
  [
    /kubectl(?= (?:-n|annotate|api-resources|apply|auth|create|delete|describe|diff|drain|edit|get|label|logs|patch|rollout|scale|set|wait)\b)/,
    cluster,
  ],
  [/helm(?= (?:-n|get|install|rollback|uninstall|upgrade)\b)/, { ...cluster, context: '--kube-context' }],
  [
    /lockwarden (?:certs (?:rotate|status)|install|render|resume|serve|status|suspend|uninstall)/,
    { ...cluster, ownNamespace: '--namespace' },
  ],
  [
    /lockwarden (?:diagnose|explain|locks|preflight|release|review(?: show| timeline)?|ui)/,
    { ...cluster, ownNamespace: '--lockwarden-namespace' },
  ],
  [/lockwarden (?:fence(?: prove| suggest)?|test --cluster)/, cluster],
  [/lockwarden (?:lint|replay)/, { ownNamespace: '--lockwarden-namespace' }],
];

const opening = /(?<=(?:^ *|[`(]|[:;|&] |\b[Rr]un |\| xargs -I POD )(?:\p{Cc}\[\d+m)?)/u;

/** A pattern that matches the start of an advised command. It needs the flag `u`, and its first lookahead is only for speed. */
export const commandStart = `(?=kubectl |helm |lockwarden )${opening.source}(?:${commands.map(([{ source }]) => `(${source})`).join('|')})(?![\\w-])`;

/** Patterns of data that may contain a command, but is no advice. */
const embeddedData = [
  // A quoted argument, such as a patch.
  /(?<=[ =])'(?:'\\['\\]'|,\n|[^'\n])*'/,
  // A policy with its comments.
  /^# .*|^apiVersion: .*(?:\n(?:kind:|metadata:|spec:| |\n+ {4}).*)*/,
  // The first cell of a table's row.
  /^(?:[\w./…-]+ ){2,} +(?![ #])/,
  // A holder's name, or the reason for a release or a suspension.
  /(?:\b(?:as|by|[Hh]older|identity|is|was|hand:?|reason:|resumes:)|\dZ:)\s+\(?`[^`\n]*`|`[^`\n]*`(?=\s+(?:as|had|held|holds|took)\s)/,
];
const dataOrCommand = new RegExp(
  [...embeddedData.map(({ source }) => source), `${commandStart}(?=([^\`;|\\n]*))`].join('|'),
  'gmu',
);

/** Marks the user's words in the note about a release as data. */
export function quoteReleaseReason(note: string): string {
  return note.replace(
    /(?<= freed it by hand: ).+?(?= \(it was held by [^ ]*$|$)/,
    (reason) => `\`${reason.replaceAll('`', "'")}\``,
  );
}

/** Inserts the target's flags, such as `--context`, into the commands that a text advises. Applying it twice changes nothing more. */
export function addressAdvice(text: string): string {
  return text.replace(dataOrCommand, (found, ...groups: readonly (string | undefined)[]) => {
    const names = commands.find((_, index) => groups[index] !== undefined)?.[1];
    const rest = groups[commands.length] ?? '';
    if (names === undefined || /^ --(?:help|kubeconfig|context|lockwarden-namespace)\b/.test(rest))
      return found;
    const hasNamespace = names.ownNamespace === '--namespace' && / (?:-n |--namespace)/.test(rest);
    return found + flagsFor(hasNamespace ? cluster : names);
  });
}

/** The target's flags, under the names that one command has for them. Each begins with a space. */
function flagsFor(names: AdviceTarget): string {
  return (['kubeconfig', 'context', 'ownNamespace'] as const)
    .map((key) =>
      names[key] && target[key] ? ` ${names[key]}=${printable(quoteForShell(target[key]))}` : '',
    )
    .join('');
}

const dataKey = /(?:holders?|identity|reason|policy|policies|value)$/i;
/** The keys of a report whose values may be commands. Under any other key, a text that begins like a command is somebody's name. */
const commandKey = /(?:advice|commands?|lines|next|remedy)$/i;

/** Applies `addressAdvice` to the strings of a report in JSON or YAML. Kubernetes objects and log records in it stay as they are. */
export function addressAdviceIn(data: unknown, key = ''): unknown {
  if (Object.values(target).every((each) => each === undefined)) return data;
  if (typeof data === 'string') {
    const isName = /^(?:kubectl|helm|lockwarden) [^:`]*$/.test(data) && !commandKey.test(key);
    return isName || dataKey.test(key) ? data : addressAdvice(data);
  }
  if (Array.isArray(data)) return data.map((each) => addressAdviceIn(each, key));
  if (typeof data !== 'object' || data === null || 'apiVersion' in data || 'reviewUid' in data) return data;
  return Object.fromEntries(Object.entries(data).map(([name, each]) => [name, addressAdviceIn(each, name)]));
}
