import { mkdir, writeFile } from 'node:fs/promises';
import { cpus, release, totalmem } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const folder = fileURLToPath(new URL('../results', import.meta.url));

/** Writes the figures and a description of this machine to `bench/results/NAME.json`. */
export async function writeResult(name: string, figures: object): Promise<void> {
  const [cpu] = cpus();
  const machine = {
    cpu: cpu?.model.trim() ?? '',
    cpus: cpus().length,
    memoryGiB: Math.round(totalmem() / 1024 ** 3),
    kernel: release().split('.', 2).join('.'),
    node: process.version,
  };
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, `${name}.json`), `${JSON.stringify({ machine, ...figures }, null, 2)}\n`);
}

/** Prints a row of results on one line, and returns it. */
export function printRow(row: object): object {
  const shown = (value: unknown): string =>
    String(typeof value === 'number' ? Number(value.toFixed(value < 1 ? 3 : 2)) : value);
  const cells = Object.entries(row).map(([name, value]) => `${name} ${shown(value)}`);
  process.stdout.write(`${cells.join(', ')}\n`);
  return row;
}
