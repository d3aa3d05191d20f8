// Joins the election, and prints a line every second while it leads. Ctrl-C releases the lease.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { KubeConfig } from '@kubernetes/client-node';
import { Elector, leaseEvents, leaseLock } from '@lockwarden/election';

const config = new KubeConfig();
config.loadFromDefault();

const elector = new Elector({
  lock: leaseLock({
    api: config,
    namespace: process.env.NAMESPACE ?? 'default',
    name: 'election-example',
    // In a pod, namespace and identity can be left out.
    identity: `example_${randomUUID()}`,
  }),
  onStartedLeading: async (term) => {
    while (!term.signal.aborted) {
      // Pauses while renewals fail. It and `sleep` reject when the term is over, which ends the work in order.
      await term.whenCertain();
      console.log(`leading, token ${term.token}`);
      await sleep(1_000, undefined, { signal: term.signal });
    }
  },
  onStoppedLeading: () => console.log('stopped'),
  onNewLeader: (leader) => console.log(`the leader is ${leader ?? 'nobody'}`),
  recordEvent: leaseEvents(config),
});

const stop = new AbortController();
process.on('SIGINT', () => stop.abort());
process.on('SIGTERM', () => stop.abort());
const end = await elector.run(stop.signal);
// An open port would otherwise keep a process alive that never leads again.
process.exit(end === 'stopped' ? 0 : 1);
