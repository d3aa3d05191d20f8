/** Thefts that `lockwarden review` must still count when the pods that rejected them are gone. */
import { expect } from 'vitest';
import { listAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import { failureOf, microTime, Namespace, withSpec } from '../../support/kube-client/cluster.ts';
import { runLockwarden } from '../../integration/support/serve-process.ts';
import type { KindCluster } from './cluster.ts';

const lock = 'kept-thefts';

export class KeptThefts {
  readonly #cluster: KindCluster;
  readonly #locks: Namespace;
  readonly #startMs = Date.now();
  #count = 0;

  constructor(cluster: KindCluster, namespace: string) {
    this.#cluster = cluster;
    this.#locks = new Namespace(cluster.client, namespace);
  }

  /** Repeats reach the log late, so some of these are only in a replica's memory when it is told to stop. */
  async attempt(times: number): Promise<void> {
    const spec = (holderIdentity: string) => ({
      holderIdentity,
      leaseDurationSeconds: 7_200,
      renewTime: microTime(),
    });
    if (this.#count === 0) await this.#locks.post('leases', lock, { spec: spec('holder') });
    for (const last = this.#count + times; this.#count < last; this.#count += 1) {
      const failure = await failureOf(
        this.#locks.put('leases', lock, (object) => withSpec(object, spec('thief'))),
      );
      expect(failure?.message).toContain('admission webhook');
    }
  }

  /** Each theft counts once, and no replica has taken records with it. */
  async expectCounted(): Promise<void> {
    const since = `--since=${Math.ceil((Date.now() - this.#startMs) / 1_000) + 10}s`;
    const flags = [since, `--lock=${lock}`, '-o', 'json', `--kubeconfig=${this.#cluster.state.kubeconfig}`];
    const ran = await runLockwarden(['review', '--cluster', ...flags]);
    expect(ran, ran.stderr).toMatchObject({ code: 0 });
    const report: unknown = JSON.parse(ran.stdout);
    const counts = (listAt(report, 'rejections') as JsonObject[]).map(({ count }) => Number(count));
    expect(counts.reduce((sum, count) => sum + count, 0)).toBe(this.#count);
    // On a busy machine, a canary may time out. That is a gap of its own kind, and so are the last seconds.
    const gaps = listAt(report, 'coverage', 'gaps');
    expect(
      gaps.filter((gap) => !['NoRecord', 'StandIn', 'Late', 'Repeats'].includes(textAt(gap, 'cause'))),
    ).toEqual([]);
  }
}
