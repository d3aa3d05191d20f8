/**
 * Everything that users may rely on, as lines of text, made from the source. At a release, `node tools/interface/list.ts` writes
 * the list with which test/compatibility/interface.slow.test.ts compares the next version.
 */
import '../with-extras.ts';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import type { Argument, Command, Option } from 'commander';
import { parse } from 'yaml';

import { buildCommandTree } from '../../src/commands/program.ts';
import { queryParameters } from '../../src/extras/read-api/replica/query.ts';
import { readApiRoot } from '../../src/webhook/replica/names.ts';
import { exported } from '../../test/project/monitoring/exported.ts';
import { files, read, root } from '../../test/project/style/tree.ts';
import { electionExports } from './election-exports.ts';
import { logMessages } from './log-messages.ts';
import { outputKeys } from './output-keys.ts';
import { schemaLines, type Schema } from './schema-lines.ts';
import { readSource } from './source.ts';

/** Lines by interface. A removed line is a breaking change. */
export type PublicInterface = Readonly<Record<string, readonly string[]>>;

const listPath = 'test/compatibility/interface.json';

export function releasedInterface(): PublicInterface {
  return JSON.parse(read(listPath)) as PublicInterface;
}

export async function publicInterface(): Promise<PublicInterface> {
  using source = readSource();
  const crdFiles = [...files('manifests/crds/lockwarden.dev_*.yaml'), 'manifests/components/fences/crd.yaml'];
  const crds = crdFiles.map((path) => parse(read(path)) as Crd);
  return {
    commands: commandLines(buildCommandTree('')),
    metrics: await metricLines(),
    logMessages: [...logMessages(source)]
      .flatMap(([message, keys]) => [message, ...[...keys].map((key) => `${message}: ${key}`)])
      .sort(),
    outputKeys: outputKeys(source),
    recordKeys: schemaLines('record', JSON.parse(read('docs/review-record.schema.json')) as Schema),
    readApi: Object.entries(queryParameters).flatMap(([resource, parameters]) => [
      `${readApiRoot}/${resource}`,
      ...parameters.map((parameter) => `${readApiRoot}/${resource}?${parameter}`),
    ]),
    crds: crds.flatMap(crdLines),
    election: electionExports(source, join(root, 'src/election/elector.ts')),
  };
}

function commandLines(command: Command, path = command.name()): readonly string[] {
  return [
    path,
    ...command.registeredArguments.flatMap((each) => argumentLines(path, each)),
    ...command.options.flatMap((each) => optionLines(path, each)),
    ...command.commands.flatMap((each) => commandLines(each, `${path} ${each.name()}`)),
  ];
}

function argumentLines(
  path: string,
  { argChoices, defaultValue, required, variadic }: Argument,
): readonly string[] {
  const name = `${path} ${required ? '<argument>' : '[argument]'}${variadic ? '...' : ''}`;
  return [name, ...valueLines(name, argChoices, defaultValue)];
}

function optionLines(path: string, option: Option): readonly string[] {
  const name = `${path} ${option.long ?? ''}`;
  const value = option.required ? ' <value>' : option.optional ? ' [value]' : '';
  return [
    `${name}${value}`,
    ...(option.short === undefined ? [] : [`${name} is ${option.short}`]),
    ...(option.envVar === undefined ? [] : [`${name} is ${option.envVar}`]),
    ...valueLines(name, option.argChoices, option.defaultValue),
  ];
}

function valueLines(
  name: string,
  choices: readonly string[] | undefined,
  byDefault: unknown,
): readonly string[] {
  return [
    ...(choices ?? []).map((choice) => `${name} takes ${choice}`),
    ...(byDefault === undefined ? [] : [`${name} is ${JSON.stringify(byDefault)} by default`]),
  ];
}

/** Omits the Prometheus client's Node and process metrics. */
async function metricLines(): Promise<readonly string[]> {
  const own = (await exported()).filter(({ name }) => /^(lockwarden|leader_election)_/.test(name));
  return own.flatMap(({ name, type, labels }) => [
    `${name} is a ${type}`,
    ...labels.map((label) => `${name}{${label}}`),
  ]);
}

interface Crd {
  readonly spec: {
    readonly scope: string;
    readonly names: {
      readonly kind: string;
      readonly plural: string;
      readonly shortNames?: readonly string[];
    };
    readonly versions: readonly {
      readonly name: string;
      readonly schema: { readonly openAPIV3Schema: Schema };
    }[];
  };
}

function crdLines({ spec: { scope, names, versions } }: Crd): readonly string[] {
  return [
    `${names.kind} is ${scope}`,
    ...[names.plural, ...(names.shortNames ?? [])].map((name) => `${names.kind} is ${name}`),
    ...versions.flatMap(({ name, schema }) => schemaLines(`${names.kind}.${name}`, schema.openAPIV3Schema)),
  ];
}

if (import.meta.main) {
  const list = await publicInterface();
  await writeFile(join(root, listPath), `${JSON.stringify(list, null, 2)}\n`);
}
