/**
 * `lockwarden start`: guards the given cluster, or else an embedded one. `KUBECONFIG` and the home directory are ignored, so that no
 * cluster is changed by accident.
 */
import { Readable } from 'node:stream';
import { untilAborted } from '../../../runtime/ports.ts';
import { until } from '../../../runtime/until.ts';
import { systemClock } from '../../../runtime/clock.ts';
import type { ServeOptions } from '../../../replica/config.ts';
import { unnamed } from '../../../reports/diagnosis/lock-names.ts';
import { misusedFlag } from '../../../runtime/errors.ts';
import { localAddress } from '../../../api-server/local-address.ts';
import { loadKubeconfig } from '../../../api-server/login/kubeconfig.ts';
import { diagnosisReport } from '../../inspect/diagnose/report.ts';
import { showProgress } from '../../../text/print/progress.ts';
import { takesColour } from '../../../text/print/terminal.ts';
import { lockwardenNamespace } from '../../sandbox/demo/cluster.ts';
import { DemoLog } from '../../sandbox/demo/demo-log.ts';
import { runDemo } from '../../sandbox/demo/embedded.ts';
import { diagnosisText } from '../shared/diagnosis-text.ts';
import { processReviewIo } from '../shared/review-io.ts';
import { serveUi } from '../ui/server.ts';
import { serve } from './serve.ts';
import { abortOnSignal } from '../signals.ts';

export interface StartOptions extends ServeOptions {
  readonly once: boolean;
}

/** Resolves to the exit code, after Ctrl-C or, with `--once`, after the demonstration. */
export async function start(options: StartOptions): Promise<number> {
  if (options.kubeconfig === undefined) return startEmbedded(options);
  if (options.once) throw misusedFlag('--once', 'it needs the embedded cluster, so leave out --kubeconfig');
  if (options.webhookUrl !== undefined) return serve(options);
  const webhookUrl = await urlFor(options.kubeconfig, options);
  console.error(
    `lockwarden: no --webhook-url was given, so ${webhookUrl} is registered, the address from which this machine reaches the API server; nothing is guarded unless the API server reaches it`,
  );
  return serve({ ...options, webhookUrl });
}

async function urlFor(file: string, { context, port }: StartOptions): Promise<string> {
  const config = loadKubeconfig({ file, context });
  const address = await localAddress(config);
  return `https://${address.includes(':') ? `[${address}]` : address}:${port}`;
}

async function startEmbedded({ once, context, webhookUrl }: StartOptions): Promise<number> {
  if (context !== undefined)
    throw misusedFlag('--context', 'it needs --kubeconfig, which names the cluster to guard');
  if (webhookUrl !== undefined)
    throw misusedFlag('--webhook-url', 'it needs --kubeconfig, which names the cluster to guard');
  const signal = abortOnSignal();
  const demoLog = new DemoLog(console.error);
  try {
    await runDemo({
      print: console.log,
      progress: showProgress(process.stderr),
      log: demoLog.log,
      clock: systemClock(),
      signal,
      diagnose: (lostLeaders) => diagnoseDemo(demoLog, lostLeaders, signal),
      afterwards: async (kubeconfig) => {
        if (once) return;
        demoLog.showRefusals();
        const options = { kubeconfig, files: ['-'], lockwardenNamespace, port: '0' };
        const page = await serveUi(options, { ...processReviewIo(), stdin: () => demoLog.lines });
        console.log(`See its locks, and what was refused, at ${page.url}?for=5m`);
        console.log('lockwarden goes on guarding it until Ctrl-C.');
        await untilAborted(signal);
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

/** LIMIT: a replica reports a lost leader within seconds, also on a busy machine. */
const incidentTimeoutMs = 60_000;

async function diagnoseDemo({ incidents }: DemoLog, count: number, signal: AbortSignal): Promise<void> {
  const what = 'lockwarden logs each lost leader';
  await until(() => incidents.length >= count || null, { what, timeoutMs: incidentTimeoutMs, signal });
  console.log('\nThe next morning, `lockwarden diagnose` says from lockwarden’s log what has happened:\n');
  const stdin = () => Readable.from([Buffer.from(incidents.join(''))]);
  const report = await diagnosisReport({
    scope: unnamed,
    logs: ['-'],
    audit: { files: [], stdin },
    cluster: null,
    ownNamespace: lockwardenNamespace,
    sinceAgoMs: null,
    clock: systemClock(),
  });
  const colour = takesColour(process.stdout, process.env);
  process.stdout.write(diagnosisText(report, { name: null, namespace: null }, colour));
}
