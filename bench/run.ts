/** `npm run bench [NAME...]`: runs the named benchmarks, or all, one process after another. Other load on the machine distorts them. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdir } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';

const folder = fileURLToPath(new URL('.', import.meta.url));
const known = (await readdir(folder))
  .filter((file) => file.endsWith('.ts') && file !== 'run.ts')
  .map((file) => file.slice(0, -'.ts'.length))
  .sort();
const requested = process.argv.slice(2);
const unknown = requested.filter((name) => !known.includes(name));
if (unknown.length > 0) {
  process.stderr.write(`bench: unknown benchmark ${unknown.join(', ')}; choose from ${known.join(', ')}\n`);
  process.exit(2);
}
for (const name of requested.length > 0 ? requested : known) {
  process.stdout.write(`\n${name}\n`);
  const [code] = (await once(
    spawn(process.execPath, [`${folder}${name}.ts`], { stdio: 'inherit' }),
    'exit',
  )) as [number | null];
  if (code !== 0) process.exitCode = 1;
}
