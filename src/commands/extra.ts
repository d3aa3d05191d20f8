/** What an extra is, and how an entry point plugs the extras in. `src/extras/list.ts` names them. */
import { replicaPlugIns, type ReplicaPlugIn } from './serve/seams.ts';

export interface Extra {
  /** Its folder. A replica reports the extra's errors under this name. */
  readonly name: string;
  readonly replica?: () => Promise<ReplicaPlugIn>;
  /** Its file `commands.ts`, which adds to the seams of the commands. Every command loads that, so it imports only flags. */
  readonly commands?: () => Promise<{ readonly plugIn: () => void }>;
}

export function plugIntoReplica(extras: readonly Extra[]): void {
  for (const { name, replica } of extras)
    if (replica !== undefined) replicaPlugIns.add(async () => ({ ...(await replica()), name }));
}

/** Plugs into the commands, and into the replica that some of them run. */
export async function plugIntoCommands(extras: readonly Extra[]): Promise<void> {
  plugIntoReplica(extras);
  const loaded = await Promise.all(extras.flatMap(({ commands }) => commands?.() ?? []));
  for (const { plugIn } of loaded) plugIn();
}
