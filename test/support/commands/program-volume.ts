import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { programPatch } from '../../../src/commands/install/pods.ts';
import { secretOf, type Program } from '../../../src/commands/install/program.ts';

/** Writes a program's Secrets into a folder, as the kubelet does. Returns the arguments of `node` in the pod's command, for that folder. */
export function mountProgram(program: Program, volume: string): readonly string[] {
  // The kubelet keeps folders of its own in a volume.
  mkdirSync(join(volume, '..data'), { recursive: true });
  for (const part of program.parts)
    writeFileSync(join(volume, part.key), secretOf(part, 'own').data![part.key]!, 'base64');
  const { command, volumeMounts } = programPatch(null, program).spec!.template!.spec!.containers![0]!;
  const mountPath = volumeMounts![0]!.mountPath!;
  return command!.slice(1).map((word) => (word.startsWith('/') ? word.replace(mountPath, volume) : word));
}
