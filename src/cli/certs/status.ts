/** `lockwarden certs status`: shows the trusted CAs, the served certificates and the next rotation step. Read-only. */
import { readInstallation } from '../../inspect/cluster/installation.ts';
import { findOwnNamespace } from '../../inspect/cluster/own-namespace.ts';
import { factsOf } from '../../inspect/certs/facts.ts';
import { statusOf } from '../../inspect/certs/report.ts';
import { namespaceOf } from '../../config.ts';
import { printData, type DataFormat } from '../../print/data.ts';
import { createKubeClient } from '../../api-server/client.ts';
import { loadKubeconfig } from '../../api-server/kubeconfig.ts';
import { renderCerts } from './table.ts';
import { takesColour, widthOf } from '../../print/terminal.ts';
import { printable } from '../../print/text.ts';
import { processIo, type Io } from '../io.ts';

/** Options that the `certs` commands share. */
export interface CertsOptions {
  /** lockwarden's own namespace. */
  readonly namespace: string;
  readonly kubeconfig?: string;
  readonly context?: string;
}

interface CertsStatusOptions extends CertsOptions {
  readonly output: 'table' | DataFormat;
}

/** Prints the status. Resolves to the exit code: 1 if there are findings, else 0. */
export async function certsStatus(options: CertsStatusOptions, io: Io = processIo()): Promise<number> {
  const { output } = options;
  const namespace = namespaceOf(options.namespace);
  const client = createKubeClient(loadKubeconfig({ file: options.kubeconfig, context: options.context }));
  try {
    const status = statusOf(factsOf(await readInstallation(client, namespace)));
    const hasNone = status.state === 'NotInstalled' || status.state === 'NotStarted';
    const found = hasNone && output === 'table' ? await findOwnNamespace(client) : null;
    if (found !== null && found !== namespace) {
      io.stdout.write(
        `lockwarden is installed in ${printable(found)}, not in ${namespace}.\nRun the command again without -n.\n`,
      );
      return 1;
    }
    const colour = takesColour(io.stdout, io.env);
    io.stdout.write(
      output === 'table' ? renderCerts(status, colour, widthOf(io.stdout)) : printData(status, output),
    );
    return status.ok ? 0 : 1;
  } finally {
    client.close();
  }
}
