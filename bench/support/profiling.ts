/**
 * Preload this with `node --import`. SIGUSR2 starts CPU and allocation profiling. SIGTERM writes `cpu.cpuprofile` and `heap.heapprofile`
 * to the folder in LOCKWARDEN_PROFILES, and exits. `--cpu-prof` would include the startup, and `--heap-prof` omits collected objects.
 */
import { writeFileSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { join } from 'node:path';

const folder = process.env['LOCKWARDEN_PROFILES'] ?? '.';
const session = new Session();
session.connect();

/** LIMIT: at 10,000 requests per second, this samples every tenth request and costs less than 5 % of the time. */
const intervalUs = 1_000;
/** LIMIT: V8's default of 512 KiB gives too few samples for half a minute of load on a small heap. */
const samplingIntervalBytes = 64 * 1_024;

async function begin(): Promise<void> {
  await session.post('Profiler.enable');
  await session.post('Profiler.setSamplingInterval', { interval: intervalUs });
  await session.post('Profiler.start');
  await session.post('HeapProfiler.startSampling', {
    samplingInterval: samplingIntervalBytes,
    includeObjectsCollectedByMajorGC: true,
    includeObjectsCollectedByMinorGC: true,
  });
}

async function end(): Promise<void> {
  const write = (name: string, profile: object): void =>
    writeFileSync(join(folder, name), JSON.stringify(profile));
  write('cpu.cpuprofile', (await session.post('Profiler.stop')).profile);
  write('heap.heapprofile', (await session.post('HeapProfiler.stopSampling')).profile);
}

process.once('SIGUSR2', () => {
  void begin();
});
process.once('SIGTERM', () => {
  void end().finally(() => process.exit());
});
