/** Reads the CPU time and memory of other processes from /proc. */
import { readFile } from 'node:fs/promises';

/** LIMIT: what `getconf CLK_TCK` says on every Linux that Node runs on. */
const ticksPerSecond = 100;

/** User and system time of a process since it began, in seconds, to the hundredth. Linux only. */
export async function cpuSecondsOf(pid: number): Promise<number> {
  const fields = await statOf(pid);
  // SOURCE: proc(5): utime and stime are the 14th and 15th field.
  return (Number(fields[11]) + Number(fields[12])) / ticksPerSecond;
}

/** The same for all child processes of this one that have ended. */
export async function cpuSecondsOfChildren(): Promise<number> {
  const fields = await statOf(process.pid);
  return (Number(fields[13]) + Number(fields[14])) / ticksPerSecond;
}

/** The fields that proc(5) numbers from 3, which follow the name of the process. */
async function statOf(pid: number): Promise<readonly string[]> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8');
  // The name may have spaces and parentheses itself.
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

/** The id of the process with this name among the descendants of this one. NaN if there is none. Linux only. */
export async function pidOfDescendant(name: string, parent = process.pid): Promise<number> {
  if ((await readFile(`/proc/${parent}/comm`, 'utf8')).trim() === name) return parent;
  const children = (await readFile(`/proc/${parent}/task/${parent}/children`, 'utf8')).match(/\d+/g) ?? [];
  const found = await Promise.all(children.map((child) => pidOfDescendant(name, Number(child))));
  return found.find((pid) => !Number.isNaN(pid)) ?? NaN;
}

/** Resident memory of a process, in MiB. Linux only. */
export function residentMiBOf(pid: number): Promise<number> {
  return memoryOf(pid, 'VmRSS');
}

/** The part of it that is no copy of a file, and that the kernel therefore cannot drop. Linux only. */
export function anonymousMiBOf(pid: number): Promise<number> {
  return memoryOf(pid, 'RssAnon');
}

/** The peak since the process started. Linux only. */
export function peakResidentMiBOf(pid: number): Promise<number> {
  return memoryOf(pid, 'VmHWM');
}

async function memoryOf(pid: number, field: 'VmRSS' | 'RssAnon' | 'VmHWM'): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  return Number(new RegExp(`^${field}:\\s+(?<kib>\\d+) kB$`, 'mu').exec(status)?.groups?.['kib']) / 1_024;
}
