/** `lockwarden certs status`: checks the trusted CAs, each replica's certificate, and their rotation. Read-only. */
import { kubeconfigOf, withKubeClient, type KubeconfigFlags } from '../../inspect/cluster/reading/connect.ts';
import { formatData, type DataFormat } from '../../text/print/data.ts';
import { renderCertsStatus } from './table.ts';
import { terminalLook } from '../../text/print/terminal.ts';
import { printable } from '../../text/print/text.ts';
import type { CommandIo } from '../cli/io.ts';
import { ownNamespaceOf } from '../cli/own-namespace.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { readCertObjects } from '../../inspect/cluster/reading/installation.ts';
import { findOwnNamespace } from '../../inspect/cluster/reading/own-namespace.ts';
import { certsFactsOf } from './facts.ts';
import { certsStatusOf, type CertsStatus } from './report.ts';

export interface CertsOptions extends KubeconfigFlags {
  /** lockwarden's own namespace. */
  readonly namespace: string;
}

interface CertsStatusOptions extends CertsOptions {
  readonly output: 'table' | DataFormat;
}

/** Prints the report. Resolves to 1 if there is a problem, else to 0. */
export async function runCertsStatusCommand(options: CertsStatusOptions, io: CommandIo): Promise<number> {
  const { output } = options;
  const namespace = await ownNamespaceOf(options, options.namespace);
  return withKubeClient(kubeconfigOf(options), async (client) => {
    const status = certsStatusOf(certsFactsOf(await readCertObjects(client, namespace)));
    const found = output === 'table' ? await findOtherNamespace(client, status) : null;
    if (found !== null) {
      io.stdout.write(
        `lockwarden is installed in ${printable(found)}, not in ${namespace}.\nRun the command again without -n.\n`,
      );
      return 1;
    }
    const { colour, width } = terminalLook(io.stdout, io.env);
    io.stdout.write(
      output === 'table' ? renderCertsStatus(status, colour, width) : formatData(status, output),
    );
    return status.ok ? 0 : 1;
  });
}

/**
 * lockwarden's real namespace, if the status is empty because the user named another one.
 *
 * @throws KubeError
 */
async function findOtherNamespace(
  client: KubeClient,
  { state, namespace }: CertsStatus,
): Promise<string | null> {
  if (state !== 'NotInstalled' && state !== 'NotStarted' && state !== 'Standalone') return null;
  const found = await findOwnNamespace(client);
  return found === namespace ? null : found;
}
