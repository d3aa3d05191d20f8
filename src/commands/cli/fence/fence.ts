/** `lockwarden fence`: prints the admission policies that enforce fences. */
import { anchorObjects } from '../../../enforcement/cel/anchors.ts';
import { fenceObjects } from '../../../enforcement/fence/objects.ts';
import { choiceOf } from '../choice.ts';
import { fencesOf } from './files.ts';
import { processIo, type Io } from '../io.ts';
import { printers } from '../shared/object-printers.ts';

export interface FenceOptions {
  /** Files, folders, or `-` for standard input. */
  readonly files: readonly string[];
  readonly output: string;
}

/** Prints the objects. Resolves to the exit code. @throws LockwardenError `UsageInvalid` */
export async function fence(options: FenceOptions, io: Io = processIo()): Promise<number> {
  const print = printers[choiceOf('--output', options.output, ['yaml', 'json'])];
  const fences = await fencesOf(options.files, io.stdin);
  io.stdout.write(print([...anchorObjects('Validating'), ...fences.flatMap(fenceObjects)]));
  return 0;
}
