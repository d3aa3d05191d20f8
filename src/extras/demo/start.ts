/**
 * `lockwarden start`: runs the webhook for the cluster of `--kubeconfig`, or else runs a demo on an embedded API server. `$KUBECONFIG` and
 * ~/.kube/config are ignored, so that no cluster is changed by accident.
 */
import { untilAborted } from '../../runtime/ports.ts';
import { systemClock } from '../../runtime/clock.ts';
import type { RawServeFlags } from '../../webhook/replica/config.ts';
import { FlagError, misusedFlagError } from '../../runtime/errors.ts';
import { findLocalAddress } from '../../kube-client/local-address.ts';
import { loadKubeconfig } from '../../kube-client/login/kubeconfig.ts';
import { showProgress } from '../../text/print/progress.ts';
import { quoteForShell } from '../../text/print/shell.ts';
import { lockName, lockwardenNamespace, readmeHolder } from './cluster.ts';
import { lockwardenCommandLine, runDemo } from './embedded.ts';
import { outlastStall } from './stalls.ts';
import { serveUi } from '../../extras/live-page/server.ts';
import { runServeCommand } from '../../commands/serve/serve.ts';
import { abortOnSignal } from '../../commands/cli/signals.ts';
import { setAdviceTarget } from '../../text/print/advice.ts';
import { processIo } from '../../commands/cli/io.ts';

interface StartCommandOptions extends RawServeFlags {
  readonly once: boolean;
}

/** Runs the webhook or the demo. Resolves to the exit code after Ctrl-C or, with `--once`, at the end of the demo. */
export async function runStartCommand(options: StartCommandOptions): Promise<number> {
  if (options.kubeconfig === undefined) return startEmbedded(options);
  if (options.once)
    throw new FlagError(
      'UsageInvalid',
      (nameOf) =>
        `--once cannot be used like this: it needs the embedded cluster, so leave out ${nameOf('--kubeconfig')}`,
    );
  if (options.webhookUrl !== undefined) return runServeCommand(options);
  const webhookUrl = await urlFor(options.kubeconfig, options);
  console.error(
    `lockwarden: no --webhook-url was given, so ${webhookUrl} is registered, the address from which this machine reaches the API server; nothing is protected unless the API server reaches it`,
  );
  return runServeCommand({ ...options, webhookUrl });
}

async function urlFor(file: string, { context, port }: StartCommandOptions): Promise<string> {
  const config = loadKubeconfig({ file, context });
  const address = await findLocalAddress(config);
  return `https://${address.includes(':') ? `[${address}]` : address}:${port}`;
}

async function startEmbedded({ once, context, webhookUrl }: StartCommandOptions): Promise<number> {
  const why = 'it needs --kubeconfig, which names the cluster to protect';
  if (context !== undefined) throw misusedFlagError('--context', why);
  if (webhookUrl !== undefined) throw misusedFlagError('--webhook-url', why);
  const signal = abortOnSignal();
  try {
    await runDemo({
      print: console.log,
      progress: showProgress(process.stderr),
      warn: console.error,
      clock: systemClock(),
      signal,
      afterwards: async (kubeconfig, logFile, ending) => {
        if (once) {
          console.log('\nThe demo is over. Without --once, it keeps running for you to try.');
          return;
        }
        setAdviceTarget({ kubeconfig });
        const pageOptions = { kubeconfig, files: [], lockwardenNamespace, port: '0' };
        const page = await outlastStall(() => serveUi(pageOptions, processIo()), ending);
        console.log(nextSteps(kubeconfig, logFile, page.url));
        await untilAborted(ending);
        await page.stop();
      },
    });
    return 0;
  } catch (error) {
    if (!signal.aborted) throw error;
    console.error('lockwarden: interrupted before the demonstration ended');
    return once ? 1 : 0;
  }
}

function nextSteps(kubeconfig: string, logFile: string, url: string): string {
  return `
The demo is over. lockwarden keeps running until Ctrl-C, which also removes these files.
  JSON log   ${logFile}
  Live page  ${url}

Paste this into a second terminal:
  export KUBECONFIG=${quoteForShell(kubeconfig)}
  alias lockwarden=${quoteForShell(lockwardenCommandLine().map(quoteForShell).join(' '))}

Then see who leads, what was rejected, and why leaders were lost (README.md#use-it has more):
  lockwarden locks -A
  lockwarden review --cluster
  lockwarden diagnose -n demo

Or play the thief. In a second election, ${readmeHolder.name} holds lease/${readmeHolder.namespace}/${lockName}:
  kubectl patch lease ${lockName} --type=merge -p '{"spec":{"holderIdentity":"thief"}}'`;
}
