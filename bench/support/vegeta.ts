/** Generates load with vegeta, which repeats requests over persistent connections. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { ensureGoProgram } from '../../src/commands/sandbox/go-program.ts';

export interface Target {
  readonly method: 'POST' | 'PUT';
  readonly url: string;
  readonly body: string;
  /** In addition to the JSON content type. */
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Expected {
  readonly status: number;
  /** A text that the answer must contain. */
  readonly text?: string;
}

export interface Load {
  /** Sent in turns. */
  readonly targets: readonly Target[];
  readonly caPem: string;
  readonly connections: number;
  readonly seconds: number;
  /** Requests per second; null: as fast as the answers come. */
  readonly rate: number | null;
  readonly expected: Expected;
  /** A warm-up before `seconds`. It is not counted, because opening connections is slow. Default: 0. */
  readonly leadMs?: number;
}

const moduleDir = fileURLToPath(new URL('../load', import.meta.url));

/** Returns the path of vegeta. The first build takes a minute. */
export function ensureVegeta(): Promise<string> {
  return ensureGoProgram(
    { name: 'vegeta', moduleDir, packagePath: 'github.com/tsenart/vegeta/v12' },
    { progress: (line) => process.stderr.write(`${line}\n`) },
  );
}

/** Resolves to the latencies after the warm-up, in milliseconds. @throws as `runVegeta` does */
export async function measureLatencies(load: Load): Promise<readonly number[]> {
  return afterWarmUp(await runVegeta(load), load);
}

/** The latencies of the answers after the warm-up, in milliseconds. */
export function afterWarmUp(
  answers: readonly Answer[],
  { leadMs = 0 }: Pick<Load, 'leadMs'>,
): readonly number[] {
  const startedMs = answers.reduce((first, { atMs }) => Math.min(first, atMs), Infinity);
  return answers
    .filter(({ atMs, tookMs }) => atMs + tookMs >= startedMs + leadMs)
    .map(({ tookMs }) => tookMs);
}

/** Resolves to all answers, including the warm-up. Calls may overlap. @throws Error if a request fails or an answer is unexpected */
export async function runVegeta(load: Load): Promise<readonly Answer[]> {
  const vegeta = await ensureVegeta();
  const folder = await mkdtemp(join(tmpdir(), 'lockwarden-load-'));
  const file = (name: string): string => join(folder, name);
  const connections = String(load.connections);
  const { leadMs = 0 } = load;
  try {
    await writeFile(file('ca.pem'), load.caPem);
    const targets = load.targets.map(async ({ method, url, body, headers = {} }, index) => {
      await writeFile(file(`body-${index}`), body);
      const lines = Object.entries({ 'Content-Type': 'application/json', ...headers });
      const head = [`${method} ${url}`, ...lines.map(([name, value]) => `${name}: ${value}`)];
      return [...head, `@${file(`body-${index}`)}`].join('\n');
    });
    await writeFile(file('targets'), `${(await Promise.all(targets)).join('\n\n')}\n`);
    await promisify(execFile)(vegeta, [
      'attack',
      `-targets=${file('targets')}`,
      `-root-certs=${file('ca.pem')}`,
      '-http2=false',
      `-output=${file('results')}`,
      `-duration=${load.seconds * 1_000 + leadMs}ms`,
      `-rate=${load.rate ?? 0}`,
      `-connections=${connections}`,
      `-workers=${connections}`,
      `-max-workers=${connections}`,
    ]);
    return await answersIn(vegeta, file('results'), load.expected);
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** When a request was sent, in Unix milliseconds, and its latency. */
export interface Answer {
  readonly atMs: number;
  readonly tookMs: number;
}

/**
 * SOURCE: `vegeta encode -to csv` has the time in nanoseconds in its first column, the status in its second, the latency in nanoseconds
 * in its third, what failed in its sixth, and the answer in base64 in its seventh.
 */
async function answersIn(vegeta: string, results: string, expected: Expected): Promise<readonly Answer[]> {
  const encode = spawn(vegeta, ['encode', '-to=csv', results], { stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(encode, 'exit');
  const answers: Answer[] = [];
  for await (const line of createInterface({ input: encode.stdout })) {
    const [at, status, took, , , , answer = ''] = line.split(',', 7);
    const isAsExpected = status === String(expected.status) && contains(answer, expected.text);
    if (!isAsExpected)
      throw new Error(
        `a request was answered with ${String(status)} and not as expected: ${line}: ${decoded(answer)}`,
      );
    answers.push({ atMs: Number(at) / 1_000_000, tookMs: Number(took) / 1_000_000 });
  }
  await ended;
  return answers;
}

function contains(answer: string, text?: string): boolean {
  return text === undefined || decoded(answer).includes(text);
}

function decoded(base64: string): string {
  return Buffer.from(base64, 'base64').toString();
}
