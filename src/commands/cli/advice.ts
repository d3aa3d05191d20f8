/** Passes flags such as `--context` on to the commands that lockwarden advises, so that a pasted command reaches the same cluster. */
import { existsSync, statSync } from 'node:fs';
import { delimiter } from 'node:path';
import type { Command } from 'commander';
import { setAdviceTarget } from '../../text/print/advice.ts';

export const replicaCommands = ['serve', 'start'];

/**
 * Sets the kubeconfig, context and namespace that advised commands must name, from the flags of `command`. A namespace that the user has
 * not named is left out, because the advised command finds it in the same way.
 */
export function adviseFor(command: Command): void {
  const given = command.opts<Partial<Record<string, string>>>();
  const { kubeconfig, context } = given;
  const namespaceFlag = command.options.find(({ envVar }) => envVar === 'LOCKWARDEN_NAMESPACE');
  const key = namespaceFlag?.attributeName() ?? '';
  const ownNamespace = command.getOptionValueSource(key) === 'default' ? undefined : given[key];
  const files = kubeconfig === undefined ? (process.env['KUBECONFIG'] ?? '').split(delimiter) : [kubeconfig];
  // A piped kubeconfig gets a placeholder, because without --kubeconfig a pasted command would reach the default cluster.
  const file = files.some(isReadOnce) ? 'YOUR_KUBECONFIG_FILE' : kubeconfig;
  const reader = replicaCommands.includes(command.name()) ? 'anybody' : 'user';
  setAdviceTarget({ kubeconfig: file, context, ownNamespace }, reader);
}

/** Whether the file can be read only once: a pipe or a descriptor of this process. An advised command could not use it. */
function isReadOnce(file: string): boolean {
  return (
    /^\/(?:dev\/(?:stdin|fd\/)|proc\/self\/)/.test(file) || (existsSync(file) && statSync(file).isFIFO())
  );
}
