/**
 * A process that runs lockwarden's elector. Its flags, output and exit codes match those of test/programs/client-go/elector.
 *
 * While it leads, it calls `guard()` many times a second and reports each action that was permitted.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Elector, leaseLock, NotLeading, type Term } from '../../../src/election/elector.ts';
import { loadKubeconfig } from '../../../src/kube-client/login/kubeconfig.ts';

/** The duration of one action, which `guard()` has to cover. */
const actMs = 50;

const { values } = parseArgs({
  options: {
    kubeconfig: { type: 'string', default: '' },
    namespace: { type: 'string', default: '' },
    name: { type: 'string', default: '' },
    identity: { type: 'string', default: '' },
    'lease-duration': { type: 'string', default: '15000ms' },
    'renew-deadline': { type: 'string', default: '10000ms' },
    'retry-period': { type: 'string', default: '2000ms' },
    'release-on-cancel': { type: 'string', default: 'false' },
  },
});
const { identity, namespace, name } = values;

function emit(event: string, more: object = {}): void {
  process.stdout.write(`${JSON.stringify({ event, at: new Date().toISOString(), identity, ...more })}\n`);
}

async function act(term: Term): Promise<void> {
  emit('started-leading', { fence: term.fence });
  while (!term.signal.aborted) {
    try {
      term.guard(actMs);
      emit('acted', { fence: term.fence, forMs: actMs });
    } catch (error) {
      if (!(error instanceof NotLeading)) throw error;
    }
    // An action that has started runs to completion, even if the term ends meanwhile.
    await sleep(actMs);
  }
}

const milliseconds = (text: string): number => Number(text.replace(/ms$/, ''));
const stop = new AbortController();
process.on('SIGTERM', () => stop.abort());
const elector = new Elector({
  lock: leaseLock({ api: loadKubeconfig({ file: values.kubeconfig }), namespace, name, identity }),
  leaseDurationMs: milliseconds(values['lease-duration']),
  renewDeadlineMs: milliseconds(values['renew-deadline']),
  retryPeriodMs: milliseconds(values['retry-period']),
  releaseOnStop: values['release-on-cancel'] === 'true',
  onStartedLeading: act,
  onStoppedLeading: () => emit('stopped-leading'),
  onNewLeader: (leader) => emit('new-leader', { leader: leader ?? '' }),
  log: {
    info: () => undefined,
    warn: (fields, message) => emit('error', { message, error: JSON.stringify(fields) }),
    error: (fields, message) => emit('error', { message, error: JSON.stringify(fields) }),
  },
});
emit('started');
process.exitCode = (await elector.run(stop.signal)) === 'stopped' ? 0 : 1;
