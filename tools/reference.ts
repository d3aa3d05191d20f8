/** The reference pages of the CRD fields and of the commands, from their definitions. `npm run generate` writes them. */
import './with-extras.ts';
import { Help, Option, type Argument, type Command } from 'commander';
import { buildCommandTree } from '../src/commands/program.ts';
import { lockFenceKind } from '../src/extras/fences/api.ts';
import type { JsonSchema } from '../src/text/input/json-schema.ts';
import {
  clusterPolicyDefinition,
  lockPolicyDefinition,
  type CustomKindDefinition,
} from '../src/policy/api.ts';
import { jsonSchemaOfKind } from '../src/policy/json-schema.ts';

export const generatedBy = (source: string): string =>
  `<!-- Generated from ${source} by \`npm run generate\`. Do not edit. -->`;

export function table(titles: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|').replaceAll('\n', ' ')).join(' | ')} |`;
  return [line(titles), `|${'---|'.repeat(titles.length)}`, ...rows.map(line)].join('\n');
}

export const code = (text: string): string => `\`${text}\``;

export const block = (text: string, language = ''): string => `\`\`\`${language}\n${text}\n\`\`\``;

type FieldRow = readonly [path: string, type: string, description: string];

function* fieldRows(schema: JsonSchema, path: string): Generator<FieldRow> {
  const object = schema.items ?? schema;
  for (const [name, field] of Object.entries(object.properties ?? {})) {
    const own = `${path}${schema.items === undefined ? '' : '[]'}.${name}`;
    const required = object.required?.includes(name) === true ? ', required' : '';
    yield [code(own), `${typeOf(field)}${required}`, field.description ?? ''];
    yield* fieldRows(field, own);
  }
}

/** LIMIT: longer lists of values, such as the reasons, are in policies.md. */
const valuesMax = 8;

export function typeOf(schema: JsonSchema): string {
  const { type = 'any', enum: values, items, maxItems } = schema;
  if (items !== undefined)
    return `list of ${typeOf(items)}${typeof maxItems === 'number' ? ` (at most ${maxItems})` : ''}`;
  if (values === undefined) return type;
  return values.length > valuesMax ? '[reason](policies.md#reasons)' : values.map(code).join(', ');
}

/** The published CRDs keep their descriptions. The page uses the manual's words, and says once what holds for many fields. */
function reworded(description: string): string {
  return description
    .replace('in its denials', 'in its rejections')
    .replace('The denial message', 'The message of a rejection')
    .replace('each denial', 'each rejection')
    .replace('plain renewals are also reviewed', 'ordinary renewals are also checked')
    .replace('lockwarden skips by default', 'lockwarden excludes by default')
    .replace('The current conditions of this object.', 'Standard Kubernetes conditions.')
    .replace('namespaces by label.', 'namespaces by `matchLabels` or `matchExpressions`, as in a Deployment.')
    .replace(/ Numbers with units: .*/u, '')
    .replace('Inherited if unset; the built-in default is', 'Default:')
    .replace(/ Variables: .*/u, ' See [expressions](policies.md#expressions).');
}

/** The parts of Kubernetes' own types, and of what only lockwarden reads. `kubectl explain` has them. */
const omittedFields =
  /^`(?:status\.conditions\[\]\.(?!type`)|status\.lastValid\.|spec\.match\.namespaceSelector\.)/u;

function rowsOf(kind: CustomKindDefinition): readonly FieldRow[] {
  const { properties = {} } = jsonSchemaOfKind(kind);
  return ['spec', 'status']
    .flatMap((part) => [...fieldRows(properties[part] ?? {}, part)])
    .filter(([path]) => !omittedFields.test(path))
    .map(([path, type, description]) => [path, type, reworded(description)]);
}

const examplePolicy = `apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: orders, namespace: team }
spec:
  match: { names: ['orders-*'] }
  leaseDuration: { min: 10s, max: 1m30s }`;

export function fieldReference(): string {
  const titles = ['field', 'type', 'meaning'];
  const shared = new Set(rowsOf(lockPolicyDefinition).map(String));
  const section = (kind: CustomKindDefinition, rows: readonly FieldRow[], note = ''): string =>
    `## ${kind.kind}\n\n${kind.description}${note}\n\n${table(titles, rows)}`;
  return `${[
    '# Fields of policies and fences',
    generatedBy('src/policy/api.ts and src/extras/fences/api.ts'),
    'A [policy](../policies.md) sets only the fields that it changes, and [inherits](../policies.md#what-holds-for-a-lock) the others:',
    block(examplePolicy, 'yaml'),
    'All kinds have this `apiVersion`, also [fences](../extras/fences.md). Durations are numbers with units, such as `500ms`. In a cluster, `kubectl explain lockpolicy.spec` describes the fields too.',
    section(lockPolicyDefinition, rowsOf(lockPolicyDefinition)),
    section(
      clusterPolicyDefinition,
      rowsOf(clusterPolicyDefinition).filter((row) => !shared.has(String(row))),
      ' It has all fields of a LockPolicy, and these:',
    ),
    section(
      lockFenceKind,
      rowsOf(lockFenceKind).filter((row) => !shared.has(String(row))),
      ' Its `status` has `observedGeneration` and `conditions`, as above.',
    ),
  ].join('\n\n')}\n`;
}

/** The subcommands in the order of `--help`, without `help` itself. */
function listedIn(command: Command): readonly Command[] {
  return command
    .createHelp()
    .visibleCommands(command)
    .filter((each) => command.commands.includes(each));
}

function* commandsOf(command: Command, name: string): Generator<readonly [string, Command]> {
  const visible = new Help().visibleCommands(command);
  for (const each of listedIn(command)) {
    if (!visible.includes(each)) continue;
    yield [`${name} ${each.name()}`, each];
    yield* commandsOf(each, `${name} ${each.name()}`);
  }
}

/** As in `--help`, the choices, the default and the variable follow the description. */
function meaningOf(input: Argument | Option): string {
  const { description, argChoices, defaultValueDescription } = input;
  const defaultValue: unknown = input.defaultValue;
  const isFlag = input instanceof Option;
  const details = [];
  if (isFlag ? input.mandatory : input.required) details.push('required');
  if (argChoices !== undefined) details.push(`choices: ${argChoices.map(code).join(', ')}`);
  if (typeof defaultValue === 'string' || defaultValue === true)
    details.push(`default: ${defaultValueDescription ?? code(String(defaultValue))}`);
  if (isFlag && input.envVar !== undefined) details.push(code(`$${input.envVar}`));
  // The flags that select a cluster are the same for every command.
  const text = description.replace(/ \(required\)$|^with --cluster: (?=kubeconfig|context|lockwarden)/u, '');
  return details.length === 0 ? text : `${text} (${details.join('; ')})`;
}

type Row = readonly [name: string, meaning: string];

function rowsOfCommand({ registeredArguments, options }: Command): readonly Row[] {
  return [
    ...registeredArguments.map((each): Row => [code(each.name()), meaningOf(each)]),
    ...options.map((each): Row => [code(each.flags), meaningOf(each)]),
  ];
}

const isAmong = (rows: readonly Row[], row: Row): boolean =>
  rows.some((each) => String(each) === String(row));

/** For each flag, its most common meaning, if at least three commands have that. The formats of `--output` stay with their command. */
function sharedRows(commands: readonly Command[]): readonly Row[] {
  const flags = commands.flatMap(rowsOfCommand).filter(([name]) => /^`-(?!o,)/u.test(name));
  return [...Map.groupBy(flags, ([name]) => name).values()].flatMap((rows) => {
    const [commonest = []] = [...Map.groupBy(rows, String).values()].sort((a, b) => b.length - a.length);
    return commonest.length >= 3 ? commonest.slice(0, 1) : [];
  });
}

/** The lists that `--help` prints after the flags, such as `Examples:`. Its notes stay there, and so does the exit code that all commands share. */
function listsOf(command: Command): readonly string[] {
  let text = '';
  command.configureOutput({ writeOut: (part) => (text += part) }).outputHelp();
  return text
    .replace(command.helpInformation(), '')
    .replace(/\n {2}2 {2}wrong usage$/mu, '')
    .trim()
    .split('\n\n')
    .filter((paragraph) => /^[\w ]+:\n {2}/u.test(paragraph));
}

/** What a command takes. Flags that the page explains elsewhere get a link. */
function inputsOf(command: Command, shared: readonly Row[]): readonly string[] {
  const rows = rowsOfCommand(command);
  const tableWithout = (others: readonly Row[]): readonly string[] => {
    const own = rows.filter((row) => !isAmong(others, row));
    return own.length === 0 ? [] : [table(['option', 'meaning'], own)];
  };
  const serve = command.parent?.commands.find((each) => each !== command && each.name() === 'serve');
  if (serve !== undefined && rowsOfCommand(serve).every((row) => isAmong(rows, row)))
    return ['It takes all [flags of `serve`](#lockwarden-serve).', ...tableWithout(rowsOfCommand(serve))];
  const names = rows
    .filter((row) => isAmong(shared, row))
    .map(([name]) => code(/--[\w-]+/u.exec(name)?.[0] ?? ''));
  return [
    ...tableWithout(shared),
    ...(names.length === 0 ? [] : [`[Shared flags](#shared-flags): ${names.join(', ')}.`]),
  ];
}

/** A list of examples, as blocks of commands. Its captions, which end with a colon, stay outside, so that a block can be pasted. */
function examplesOf(list: string): readonly string[] {
  const lines = list.replace(/^.*\n/u, '').replaceAll(/^ +/gmu, '');
  return lines
    .split(/^(.*:)$/mu)
    .map((part) => part.trim())
    .filter((part) => part !== '')
    .map((part) => (part.endsWith(':') ? part : block(part, 'sh')));
}

function commandSection(name: string, command: Command, shared: readonly Row[]): string {
  const lists = listsOf(command);
  const examples = lists.filter((list) => /^Examples?:/u.test(list));
  return [
    `## ${name}`,
    command.description(),
    ...examples.flatMap(examplesOf),
    ...inputsOf(command, shared),
    ...lists.filter((list) => !examples.includes(list)).map((list) => block(list)),
  ].join('\n\n');
}

/** The commands in the groups of `lockwarden --help`. */
function indexOf(program: Command): string {
  const link = (command: Command): string => `[${code(command.name())}](#lockwarden-${command.name()})`;
  return [...Map.groupBy(listedIn(program), (command) => command.helpGroup())]
    .map(([group, commands]) => `- ${group} ${commands.map(link).join(', ')}`)
    .join('\n');
}

export function commandReference(): string {
  const program = buildCommandTree('');
  const commands = [...commandsOf(program, 'lockwarden')];
  const shared = sharedRows(commands.map(([, command]) => command));
  return `${[
    '# Commands',
    generatedBy('src/commands'),
    '[Get the command](../install.md#get-the-command) first. This page has the examples, flags and exit codes of each command. `lockwarden COMMAND --help` adds notes on how the command behaves. A name with `$` is an environment variable that sets the flag. Every command exits with 2 for wrong usage.',
    indexOf(program),
    '## Shared flags',
    'Each command lists the shared flags that it takes. In a command that has `--cluster`, the flags that select a cluster go with `--cluster`.',
    table(['flag', 'meaning'], shared),
    'When an output advises a command, it repeats the `--kubeconfig`, `--context` and lockwarden’s namespace that you gave. It does not repeat `KUBECONFIG`, so export that variable. Rejections, Events and Helm’s notes cannot know your context.',
    ...commands.map(([name, command]) => commandSection(name, command, shared)),
  ].join('\n\n')}\n`;
}
