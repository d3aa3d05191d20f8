/**
 * Measures how the bundled commands grow with their input: `node bench/growth.ts [--mebibytes 100,1000] [--only files|cluster|review|diagnose]`.
 * Each has a heap of 1 GiB. The API server is the model of the tests. Logs of 500 MiB or more are read once, and all else five times. Needs
 * kubectl and jq.
 */
import '../test/support/cut-off.ts';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

import { apiVersion } from '../src/policy/api.ts';
import { ServedModel } from '../test/simulation/api-server/http.ts';
import { install, metadataOf } from '../test/support/inspect/installed.ts';
import { lease, orders, t0 } from '../test/support/inspect/leases.ts';
import { kubeconfigText } from '../test/support/kube-client/fake-api-server.ts';
import { buildProgram } from '../tools/image/program.ts';
import { costOf } from './support/command-cost.ts';
import {
  candidateLine,
  rejectedTheftLine,
  takeoverLine,
  weekLine,
  writeLog,
} from '../test/support/commands/election-logs.ts';
import { printRow, writeResult } from './support/result.ts';
import { inRounds } from './support/rounds.ts';

const { values: flags } = parseArgs({
  options: { mebibytes: { type: 'string', default: '100,1000' }, only: { type: 'string' } },
});
const folder = await mkdtemp(join(tmpdir(), 'lockwarden-bench-'));
const program = join(folder, 'program');
const lockwarden = [process.execPath, '--max-old-space-size=1024', join(program, 'bin/lockwarden.js')];
const env = { ...process.env, LOCKWARDEN_CACHE: folder };
const locksOfTeam = 4;

type Commands = Readonly<Record<string, readonly string[]>>;

async function measure(commands: Commands, rounds?: number): Promise<readonly object[]> {
  const results = await inRounds(commands, (command) => costOf(command, env), rounds);
  return results.map(([name, figures]) => printRow({ name, ...figures }));
}

function teamsOf(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `team-${index}`);
}

/** Writes a policy and a suite for each team. Every suite names the folder of all policies. */
async function writeSuites(count: number): Promise<string> {
  const home = join(folder, `suites-${count}`);
  await mkdir(join(home, 'policies'), { recursive: true });
  for (const namespace of teamsOf(count)) {
    const spec = { exempt: { users: [`admin-of-${namespace}`] } };
    const policy = { apiVersion, kind: 'LockPolicy', metadata: { name: 'ours', namespace }, spec };
    const steps = [{ at: '1s', actor: 'rival', action: 'takeOver', expect: 'deny' }];
    const tests = [{ name: 'no theft', lock: { namespace, start: { holder: 'leader' } }, steps }];
    const suite = { apiVersion, kind: 'LockTest', policies: ['policies'], tests };
    await writeFile(join(home, 'policies', `${namespace}.yaml`), JSON.stringify(policy));
    await writeFile(join(home, `${namespace}.locktest.yaml`), JSON.stringify(suite));
  }
  return home;
}

async function writeClusterPolicies(count: number): Promise<string> {
  const file = join(folder, `policies-${count}.json`);
  const items = teamsOf(count).map((name) => ({
    apiVersion,
    kind: 'ClusterLockPolicy',
    metadata: { name },
    spec: { match: { namespaces: [name] }, exempt: { users: [`admin-of-${name}`] } },
  }));
  await writeFile(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  return file;
}

async function files(): Promise<readonly object[]> {
  const commands: Record<string, readonly string[]> = {};
  for (const count of [50, 150])
    commands[`test, ${count} suites`] = [...lockwarden, 'test', await writeSuites(count)];
  for (const count of [500, 5_000])
    commands[`lint, ${count} policies`] = [...lockwarden, 'lint', await writeClusterPolicies(count)];
  return measure(commands);
}

function leasesPathOf(namespace: string): string {
  return `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
}

async function startCluster(leases: number): Promise<ServedModel> {
  const model = await ServedModel.start({ nowMs: () => t0 });
  install(model);
  for (const namespace of teamsOf(leases / locksOfTeam)) {
    const locks = Array.from({ length: locksOfTeam }, (_, index) => ({
      ...orders,
      namespace,
      name: `lock-${index}`,
    }));
    model.objects.set(`/api/v1/namespaces/${namespace}`, { metadata: metadataOf(namespace) });
    model.objects.setList(
      leasesPathOf(namespace),
      locks.map((lock) => lease(lock, { holder: 'a-0' })),
    );
  }
  return model;
}

async function cluster(): Promise<readonly object[]> {
  const models: ServedModel[] = [];
  const commands: Record<string, readonly string[]> = {};
  try {
    for (const leases of [200, 2_000]) {
      const model = await startCluster(leases);
      models.push(model);
      const file = join(folder, `kubeconfig-${leases}`);
      await writeFile(file, kubeconfigText(model.server.url, 'team-0'));
      const kubeconfig = `--kubeconfig=${file}`;
      commands[`status -n, ${leases} Leases`] = [...lockwarden, 'status', '-n', 'team-0', kubeconfig];
      // `--raw`, because the model has no discovery.
      commands[`kubectl, ${leases} Leases`] = ['kubectl', 'get', '--raw', leasesPathOf('team-0'), kubeconfig];
    }
    return await measure(commands);
  } finally {
    for (const model of models) await model.server.close();
  }
}

/** Measures a command and jq on logs of each size. */
async function onLogs(
  kind: string,
  lineAt: (index: number) => string,
  command: readonly string[],
  jq: readonly string[],
): Promise<readonly object[]> {
  const log = join(folder, 'input.log');
  const rows: object[] = [];
  for (const mebibytes of flags.mebibytes.split(',').map(Number)) {
    await writeLog(log, mebibytes, lineAt);
    const commands = {
      [`${command[0] ?? ''}, ${mebibytes} MiB of ${kind}`]: [...lockwarden, ...command, log],
      [`jq, ${mebibytes} MiB of ${kind}`]: ['jq', ...jq, log],
    };
    rows.push(...(await measure(commands, mebibytes < 500 ? undefined : 1)));
  }
  return rows;
}

async function review(): Promise<readonly object[]> {
  return [
    ...(await onLogs('changes', takeoverLine, ['review'], ['-c', '[.time, .name, .newHolder]'])),
    ...(await onLogs('a week', weekLine, ['review'], ['-c', '[.time, .name, .reason]'])),
    ...(await onLogs('rejections', rejectedTheftLine, ['review'], ['-c', '[.time, .name, .reason]'])),
  ];
}

async function diagnose(): Promise<readonly object[]> {
  const command = ['diagnose', '--log'];
  return [
    ...(await onLogs('changes', takeoverLine, command, ['-c', '[.time, .name, .newHolder]'])),
    ...(await onLogs('a candidate', candidateLine, command, ['-R', 'select(contains("failed to renew"))'])),
  ];
}

try {
  await buildProgram(program);
  const rows: object[] = [];
  for (const [name, part] of Object.entries({ files, cluster, review, diagnose }))
    if ((flags.only ?? name) === name) rows.push(...(await part()));
  await writeResult(flags.only === undefined ? 'growth' : `growth-${flags.only}`, { rows });
} finally {
  await rm(folder, { recursive: true });
}
