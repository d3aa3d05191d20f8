/** Finds lockwarden's own namespace. A command does that only after it has checked its arguments, because it is its first request. */
import { tryOwnNamespace } from '../../inspect/cluster/reading/own-namespace.ts';
import type { KubeconfigFlags } from '../../inspect/cluster/reading/connect.ts';
import { parseNamespace } from '../../webhook/replica/config.ts';

export interface OwnNamespaceFlags extends KubeconfigFlags {
  /** Set if the user has not named the namespace, and the command reads a cluster. */
  readonly findsOwnNamespace?: boolean;
}

/** The namespace of the installation, or else `flagged`, which is the flag's value or default. @throws LockwardenError or KubeError */
export async function ownNamespaceOf(flags: OwnNamespaceFlags, flagged: string): Promise<string> {
  const namespace = parseNamespace(flagged);
  return (flags.findsOwnNamespace === true ? await tryOwnNamespace(flags) : null) ?? namespace;
}
