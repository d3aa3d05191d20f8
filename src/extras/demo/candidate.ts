/**
 * One candidate of the demo. Each is a separate process, so that the demo can kill and freeze it. It runs lockwarden's elector, with the
 * flags, output and exit codes that sandbox/candidate-process.ts expects.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { createKubeClient, type KubeClient } from '../../kube-client/client.ts';
import { loadKubeconfig } from '../../kube-client/login/kubeconfig.ts';
import type { ConfigMap } from '../../kube-client/objects.ts';
import type { ObjectLocation } from '../../kube-client/paths.ts';
import { getOrThrow, patch } from '../../kube-client/requests.ts';
import { configMaps } from '../../kube-client/resources.ts';
import { Elector, leaseLock, type ElectorOptions } from '../../election/elector.ts';
import { messageOf } from '../../runtime/errors.ts';
import { untilAborted } from '../../runtime/ports.ts';
import { textAt } from '../../general/json.ts';
import type { CandidateEvent } from '../../sandbox/candidate-process.ts';

type Report = (event: CandidateEvent['event'], details?: Partial<CandidateEvent>) => void;

/** LIMIT: the leader hands out a number this often, which looks busy, and is cheap for a small machine. */
const numberPeriodMs = 250;

const text = { type: 'string', default: '' } as const;
const flags = {
  kubeconfig: text,
  namespace: text,
  name: text,
  identity: text,
  numbers: text,
  'lease-duration': text,
  'renew-deadline': text,
  'retry-period': text,
  'release-on-cancel': text,
};

/** Takes part in the election, and resolves to the exit code: 0 after SIGTERM, and 1 after losing the lock. */
export async function runCandidate({ args }: { readonly args: readonly string[] }): Promise<number> {
  const { values } = parseArgs({ args, options: flags });
  const { namespace, name, identity } = values;
  const report: Report = (event, details) =>
    console.log(JSON.stringify({ event, at: new Date().toISOString(), identity, ...details }));
  const api = loadKubeconfig({ file: values.kubeconfig });
  const client = createKubeClient(api);
  const numbers = { ...configMaps, namespace, name: values.numbers };
  const elector = new Elector({
    lock: leaseLock({ api, namespace, name, identity }),
    leaseDurationMs: Number.parseInt(values['lease-duration']),
    renewDeadlineMs: Number.parseInt(values['renew-deadline']),
    retryPeriodMs: Number.parseInt(values['retry-period']),
    releaseOnStop: values['release-on-cancel'] === 'true',
    onStartedLeading: ({ signal }) => {
      report('started-leading');
      return values.numbers === ''
        ? untilAborted(signal)
        : handOutNumbers({ client, numbers, identity, signal, report });
    },
    onStoppedLeading: () => report('stopped-leading'),
    onNewLeader: (leader) => report('new-leader', { leader: leader ?? '' }),
    log: errorLog(report),
  });
  const stop = new AbortController();
  process.on('SIGTERM', () => stop.abort());
  report('started');
  const end = await elector.run(stop.signal).finally(() => client.close());
  return end === 'stopped' ? 0 : 1;
}

interface Work {
  readonly client: KubeClient;
  readonly numbers: ObjectLocation<ConfigMap>;
  readonly identity: string;
  readonly signal: AbortSignal;
  readonly report: Report;
}

/**
 * The leader's work. It is careless on purpose, so that the fence has a write to reject: it never calls `term.guard()`, and like many
 * controllers it writes once more after it is told to stop.
 */
async function handOutNumbers({ client, numbers, identity, signal, report }: Work): Promise<void> {
  let last: number | undefined;
  const handOut = async (): Promise<void> => {
    try {
      last ??= Number((await getOrThrow(client, numbers)).data?.['last'] ?? 0);
      // The identity makes a former leader's write always change the ConfigMap. The API server accepts a no-op write from anybody, even
      // behind a fence.
      const body = { data: { last: String(last + 1), by: identity } };
      await patch(client, numbers, body);
      last += 1;
    } catch (error) {
      report('error', { message: 'could not hand out a number', error: messageOf(error) });
    }
  };
  while (!signal.aborted) {
    await handOut();
    await sleep(numberPeriodMs);
  }
  await handOut();
}

function errorLog(report: Report): NonNullable<ElectorOptions['log']> {
  const asError = (fields: object, message: string): void =>
    report('error', { message, error: textAt(fields, 'reason') });
  return { info: () => undefined, warn: asError, error: asError };
}
