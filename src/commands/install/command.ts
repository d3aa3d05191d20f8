/** `lockwarden install`: turns its flags into a request to the installer. */
import { usageError } from '../../runtime/errors.ts';
import { parseNamespace } from '../../webhook/replica/config.ts';
import type { CommandIo } from '../cli/io.ts';
import type { OwnNamespaceFlags } from '../cli/own-namespace.ts';
import { foldersOf, nameOfComponent } from './components.ts';
import { install } from './install.ts';
import type { InstallRequest } from './plan.ts';
import { printManifests, printSuccessor } from './print.ts';

/** The flags that `npm run deploy` has too. */
export interface SharedFlags {
  readonly component?: readonly string[];
  readonly pullSecret?: string;
  readonly auditOnly?: boolean;
}

interface InstallOptions extends SharedFlags, OwnNamespaceFlags {
  readonly namespace: string;
  readonly removeComponent?: readonly string[];
  readonly image?: string;
  readonly nodeImage?: string | true;
  readonly print?: boolean;
  readonly from?: string;
}

export function runInstallCommand(options: InstallOptions, io: CommandIo): Promise<number> {
  const { from, print = false } = options;
  const request = installRequestOf(options);
  if (from === undefined) return print ? printManifests(request, io) : install(request, io);
  if (!print)
    throw usageError('--from needs --print; without both, the command keeps the settings of the cluster');
  return printSuccessor(from, request, io);
}

/** Turns the flags into a request. @throws LockwardenError `UsageInvalid` if they contradict each other */
export function installRequestOf(options: InstallOptions): InstallRequest {
  const { auditOnly, component = [], removeComponent = [], image } = options;
  const added = foldersOf([...component, ...(auditOnly === true ? ['audit-only'] : [])]);
  const removed = foldersOf([...removeComponent, ...(auditOnly === false ? ['audit-only'] : [])]);
  const both = added.find((each) => removed.includes(each));
  if (both !== undefined)
    throw usageError(`\`${nameOfComponent(both)}\` cannot be added and removed at once`);
  return {
    cluster: options,
    namespace: options.findsOwnNamespace === true ? null : parseNamespace(options.namespace),
    components: { added, removed, keepsInstalled: true },
    pullSecret: options.pullSecret ?? null,
    resolveImage: image === undefined ? null : () => Promise.resolve(image),
    nodeImage: options.nodeImage ?? null,
  };
}
