import { setImmediate as settle } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import type { KubeClient, KubeRequest } from '../../../../../src/kube-client/client.ts';
import { KubeError } from '../../../../../src/kube-client/errors.ts';
import type { EventContent } from '../../../../../src/kube-client/event.ts';
import type { Decision } from '../../../../../src/core/decision.ts';
import type { LockRef, LockWrite } from '../../../../../src/core/lock.ts';
import { listAt, objectAt } from '../../../../../src/general/json.ts';
import { readLock } from '../../../../../src/core/locks/registry.ts';
import type { Log } from '../../../../../src/webhook/log/logger.ts';
import { LockLossInvestigator } from '../../../../../src/extras/diagnosis/replica/investigator.ts';
import { LockLossReporter } from '../../../../../src/extras/diagnosis/replica/reporter.ts';
import { ManualTime } from '../../../../support/kube-client/manual-time.ts';
import { leaseObject, nodeLease, podObject, timeAt, type PodState } from '../objects.ts';
import { t0 } from '../../../../support/inspect/leases.ts';
import { testContext } from '../../../../support/webhook/replica-context.ts';
import { trackerOf } from '../../../../support/renewals.ts';

/** A recorder in a cluster that the test moves on by seconds. */
export class World {
  readonly requests: string[] = [];
  readonly lines: { msg: string; cause?: string; lock?: string }[] = [];
  readonly events: EventContent[] = [];
  readonly objects = new Map<string, object>();
  /** The holders that renew every two seconds, by lock. */
  readonly renewing = new Map<string, string>();
  /** The second in which a lock was created, where that matters. */
  readonly created = new Map<string, number>();
  readonly context;
  readonly recorder;
  isAway = false;
  isOverloaded = false;
  /** Watch events that have not arrived yet; null while the watch is current. */
  lagging: (() => void)[] | null = null;
  second = 0;
  lease = 15;
  /** The second in which all holders have taken their locks. */
  acquired = 0;
  /** The second of the node's last report; null while it reports. */
  nodeSilentSince: number | null = null;
  readonly #time = new ManualTime();
  #version = 0;

  constructor() {
    const client = {
      request: (sent: KubeRequest) => Promise.resolve().then(() => ({ body: this.#answer(sent) })),
    };
    // Only the watch of a whole namespace shows pods.
    const stream = ({ path, query }: KubeRequest) => {
      const pods = [...this.objects].filter(
        ([key]) => query?.['resourceVersion'] === '0' && key.startsWith(`${path}/`),
      );
      const chunks = pods.map(([, object]) => Buffer.from(`${JSON.stringify({ type: 'ADDED', object })}\n`));
      return Promise.resolve({ chunks, close: () => undefined });
    };
    this.context = testContext({ ...client, stream } as unknown as KubeClient, {}, this.#time);
    const info = (fields: object, msg: string): void => void this.lines.push({ ...fields, msg });
    const logger = { info } as unknown as Log;
    const reporter = new LockLossReporter({
      ...this.context,
      logger,
      events: { record: (event) => void this.events.push(event) },
      summary: { observed: () => undefined },
    });
    const nowMs = (): number => t0 + this.second * 1_000;
    const renewals = trackerOf(this.context.memories, { nowMs });
    this.recorder = new LockLossInvestigator({
      bypasses: { recentOf: () => [], wasReleasedByStranger: () => false },
      ...this.context,
      ownNamespace: 'own',
      renewals,
      nowMs,
      reporter,
    });
    renewals.onChange((change) => this.recorder.changed(change));
    this.recorder.start();
    onTestFinished(() => this.recorder.stop());
  }

  get causes(): readonly string[] {
    return this.lines.flatMap(({ cause }) => cause ?? []);
  }

  /** Lets a pod lead for a while. `name` is `NAME` or `NAMESPACE/NAME`. */
  async lead(holder = 'a', name = 'orders'): Promise<this> {
    this.pod(holder, {});
    this.renewing.set(name, holder);
    await this.pass(8);
    return this;
  }

  pod(name: string, state: PodState, namespace = 'team'): void {
    this.objects.set(
      `/api/v1/namespaces/${namespace}/pods/${name}`,
      podObject(name, { ...state, namespace }),
    );
  }

  write(key: string, holder: string, { isLive = true, stampOffset = 0, manager = 'manager' } = {}): void {
    const [name = '', namespace = 'team'] = key.split('/').toReversed();
    const lock: LockRef = { kind: 'Lease', namespace, name };
    const object = leaseObject(lock, {
      holder,
      renewed: this.second,
      acquired: this.acquired,
      lease: this.lease,
      stampOffset,
      manager,
      version: (this.#version += 1),
    });
    const created = this.created.get(name);
    if (created !== undefined)
      Object.assign(objectAt(object, 'metadata'), { creationTimestamp: timeAt(created) });
    this.objects.set(`metadata.name=${name}`, { items: [object] });
    const show = (): void =>
      this.context.memories.stored(
        lock,
        readLock('Lease', object),
        this.#time.monotonicMs(),
        isLive ? 'watch' : 'list',
      );
    if (this.lagging === null) show();
    else this.lagging.push(show);
  }

  /** The replica lets a write to the stored `orders` pass, although it breaks a rule. */
  admit(reason: string, enforcement: string): void {
    const lock: LockRef = { kind: 'Lease', namespace: 'team', name: 'orders' };
    const before = readLock('Lease', listAt(this.objects.get('metadata.name=orders'), 'items')[0]);
    const decision = { violations: [{ reason, enforcement }] } as unknown as Decision;
    const requester = { username: 'system:serviceaccount:ops:janitor' };
    this.recorder.decided({ lock, before, requester, dryRun: false } as LockWrite, decision);
  }

  /** The replica rejects a candidate for `orders`. */
  rejectCandidate(): void {
    const lock: LockRef = { kind: 'Lease', namespace: 'team', name: 'orders' };
    const write = { lock, operation: 'CREATE', after: null, dryRun: false } as LockWrite;
    this.recorder.decided(write, { outcome: 'Deny', violations: [] } as unknown as Decision);
  }

  async pass(seconds: number): Promise<void> {
    for (let left = seconds; left > 0; left -= 1) {
      this.second += 1;
      this.#time.advance(1_000);
      if (this.second % 2 === 0) for (const [name, holder] of this.renewing) this.write(name, holder);
      await settle();
    }
  }

  /** Stops the renewals of `orders` until its lease has expired, and lets `holder` take it. */
  async failOver(holder = 'b', seconds = 17): Promise<void> {
    this.renewing.delete('orders');
    await this.pass(seconds);
    this.renewing.set('orders', holder);
    await this.pass(30);
  }

  #answer({ path, query }: KubeRequest): object {
    this.requests.push(path);
    if (this.isAway) throw new KubeError('unreachable', 'connection refused');
    if (this.isOverloaded) throw new KubeError('throttled', 'too many requests');
    if (path.includes('kube-node-lease'))
      return nodeLease(this.nodeSilentSince ?? this.second - (this.second % 10));
    const found = this.objects.get(query?.['fieldSelector'] ?? path);
    if (found === undefined) throw new KubeError('not-found', 'not found', { reason: 'NotFound' });
    return found;
  }
}
