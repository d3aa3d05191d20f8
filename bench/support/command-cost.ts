import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpuSecondsOfChildren, peakResidentMiBOf } from './processes.ts';

/**
 * Runs a command, and resolves to its time and peak memory. Run only one at a time. The memory is sampled, so it says little about a command
 * that ends within a tenth of a second.
 */
export async function costOf([command = '', ...args]: readonly string[], env = process.env): Promise<object> {
  const cpuBefore = await cpuSecondsOfChildren();
  const startMs = performance.now();
  const child = spawn(command, args, { env, stdio: 'ignore' });
  let peakMiB = 0;
  const sampling = setInterval(() => {
    // The process may have just ended.
    peakResidentMiBOf(child.pid ?? NaN).then(
      (peak) => (peakMiB = peak > peakMiB ? peak : peakMiB),
      () => undefined,
    );
  }, 50);
  const [code] = (await once(child, 'exit').finally(() => clearInterval(sampling))) as [number | null];
  if (code !== 0) throw new Error(`${[command, ...args].join(' ')} ended with ${String(code)}`);
  const seconds = (performance.now() - startMs) / 1_000;
  return { seconds, cpuSeconds: (await cpuSecondsOfChildren()) - cpuBefore, peakMiB };
}
