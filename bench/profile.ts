/**
 * Profiles the webhook's CPU time and allocations under the load of bench/direct.ts:
 * `node bench/profile.ts [--body takeover] [--seconds 10] [--label LABEL]`.
 *
 * Prints the functions with the highest self cost, and stores them in bench/results/profile-LABEL.json. The default label is the body's
 * name. The full profiles, for Chrome's developer tools, are written to bench/profiles.
 */
import { mkdir, readFile } from 'node:fs/promises';
import type { HeapProfiler, Profiler } from 'node:inspector';
import { isAbsolute, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

import { measureLoad } from './support/webhook-load.ts';
import { bodies, type BodyFactory } from './support/bodies.ts';
import { startLockwarden } from './support/peer.ts';
import { writeResult } from './support/result.ts';

const { values: flags } = parseArgs({
  options: {
    body: { type: 'string', default: 'takeover' },
    seconds: { type: 'string', default: '10' },
    label: { type: 'string' },
  },
});
const label = flags.label ?? flags.body.replaceAll(' ', '-');
const root = fileURLToPath(new URL('..', import.meta.url));
const folder = join(root, 'bench/profiles', label);
const shownRows = 25;

/** The self cost of a function. */
interface Row {
  readonly what: string;
  /** A fraction of the total, 0 to 1. */
  readonly share: number;
}

/** A function's name, file and line. */
function locationOf({ functionName, url, lineNumber }: Profiler.ProfileNode['callFrame']): string {
  const name = functionName === '' ? '(anonymous)' : functionName;
  if (url === '') return name;
  // CommonJS modules have a path instead of a URL.
  const path = url.startsWith('file:') ? fileURLToPath(url) : url;
  const file = isAbsolute(path) ? relative(root, path) : path;
  return `${name} ${file}:${lineNumber + 1}`;
}

function ranked(amounts: ReadonlyMap<string, number>): {
  readonly total: number;
  readonly rows: readonly Row[];
} {
  const total = [...amounts.values()].reduce((sum, each) => sum + each, 0);
  const rows = [...amounts]
    .map(([what, amount]) => ({ what, share: amount / total }))
    .sort((a, b) => b.share - a.share);
  return { total, rows: rows.slice(0, shownRows) };
}

/** Microseconds by function, while it was not idle. */
function timesIn({ nodes, samples = [], timeDeltas = [] }: Profiler.Profile): ReadonlyMap<string, number> {
  const locations = new Map(nodes.map(({ id, callFrame }) => [id, locationOf(callFrame)]));
  const times = new Map<string, number>();
  for (const [index, id] of samples.entries()) {
    const location = locations.get(id) ?? '';
    if (location !== '(idle)') times.set(location, (times.get(location) ?? 0) + (timeDeltas[index] ?? 0));
  }
  return times;
}

/** Bytes by function. */
function bytesIn({ head }: HeapProfiler.SamplingHeapProfile): ReadonlyMap<string, number> {
  const bytes = new Map<string, number>();
  const nodes = [head];
  for (let node = nodes.pop(); node !== undefined; node = nodes.pop()) {
    const location = locationOf(node.callFrame);
    bytes.set(location, (bytes.get(location) ?? 0) + node.selfSize);
    nodes.push(...node.children);
  }
  return bytes;
}

async function profileAt(name: string): Promise<unknown> {
  return JSON.parse(await readFile(join(folder, name), 'utf8'));
}

function print(what: string, rows: readonly Row[]): void {
  process.stdout.write(`${what}\n`);
  for (const row of rows)
    process.stdout.write(`${(100 * row.share).toFixed(1).padStart(6)} %  ${row.what}\n`);
}

const make = new Map<string, BodyFactory>(Object.entries(bodies())).get(flags.body);
if (make === undefined) {
  process.stderr.write(
    `profile: unknown body ${flags.body}; choose from ${Object.keys(bodies()).join(', ')}\n`,
  );
  process.exit(2);
}
await mkdir(folder, { recursive: true });
process.env['LOCKWARDEN_PROFILES'] = folder;
const preload = fileURLToPath(new URL('./support/profiling.ts', import.meta.url));
const lockwarden = await startLockwarden(['--import', preload]);
const load = { connections: 16, rate: null };
await measureLoad(lockwarden, { ...load, body: make().text, seconds: 3 });
process.kill(lockwarden.pid, 'SIGUSR2');
const seconds = Number(flags.seconds);
const { requests, perCpuSecond } = await measureLoad(lockwarden, { ...load, body: make().text, seconds });
await lockwarden.stop();

const time = ranked(timesIn((await profileAt('cpu.cpuprofile')) as Profiler.Profile));
const memory = ranked(bytesIn((await profileAt('heap.heapprofile')) as HeapProfiler.SamplingHeapProfile));
const perRequest = { us: time.total / requests, bytes: memory.total / requests };
print(`time: ${perRequest.us.toFixed(0)} us per ${flags.body}`, time.rows);
print(`memory: ${(perRequest.bytes / 1_024).toFixed(1)} KiB per ${flags.body}`, memory.rows);
await writeResult(`profile-${label}`, {
  body: flags.body,
  requests,
  perCpuSecond,
  perRequest,
  time: time.rows,
  memory: memory.rows,
});
