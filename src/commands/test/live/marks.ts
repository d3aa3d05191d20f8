/**
 * Marks the locks of running policy tests with labels on lockwarden's own namespace, so that replicas do not report the tests' staged
 * thefts as real ones.
 */
import { isKubeErrorOfKind } from '../../../kube-client/errors.ts';
import { lockApiLocation } from '../../../kube-client/lock-resources.ts';
import type { Namespace } from '../../../kube-client/objects.ts';
import { objectPath, type ObjectApiLocation } from '../../../kube-client/paths.ts';
import { patch } from '../../../kube-client/requests.ts';
import { labelsOf } from '../../../kube-client/resource.ts';
import { namespaces } from '../../../kube-client/resources.ts';
import type { LockRef } from '../../../core/lock.ts';
import {
  lockUnderTestLabelKey,
  lockUnderTestExpiriesByLabel,
  lockUnderTestLabelValue,
} from '../../../webhook/policies/test-marks.ts';
import type { TestClusterConnection } from './session.ts';

/**
 * LIMIT: the label that marks a lock as under test expires this long after the planned end of the test steps. The margin covers setup and
 * cleanup, and the expiry ends the marking if the command is killed.
 */
const marginMs = 120_000;

export class TestLockMarkerLabels {
  readonly #session: TestClusterConnection;
  readonly #namespace: ObjectApiLocation<Namespace>;
  readonly #labels = new Set<string>();

  constructor(session: TestClusterConnection, ownNamespace: string) {
    this.#session = session;
    this.#namespace = { ...namespaces, name: ownNamespace };
  }

  /**
   * Labels lockwarden's namespace to mark `locks` as under test, and removes expired labels of earlier runs. A lock that exists already is
   * in real use, and is not marked. Resolves to false if the user may not patch the namespace.
   */
  async add(locks: readonly LockRef[], durationMs: number): Promise<boolean> {
    const session = this.#session;
    for (const lock of locks)
      if ((await session.get(lockApiLocation(lock))) === null) this.#labels.add(lockUnderTestLabelKey(lock));
    const nowMs = session.nowMs();
    try {
      const marks = [...lockUnderTestExpiriesByLabel(labelsOf((await session.get(this.#namespace)) ?? {}))];
      const expired = marks.filter(([, untilMs]) => untilMs <= nowMs).map(([label]) => label);
      const value = lockUnderTestLabelValue(nowMs + durationMs + marginMs);
      await this.#patch({ ...labelled(expired, null), ...labelled(this.#labels, value) });
      return true;
    } catch (error) {
      if (!isKubeErrorOfKind(error, 'forbidden')) throw error;
      this.#labels.clear();
      return false;
    }
  }

  /**
   * Removes the label that marks `lock` as under test, or all of this suite's labels if no lock is given. Also works after the test run was
   * aborted. Returns a description of labels that could not be removed.
   */
  async remove(lock?: LockRef): Promise<readonly string[]> {
    const labels = [...this.#labels].filter(
      (label) => lock === undefined || label === lockUnderTestLabelKey(lock),
    );
    if (labels.length === 0) return [];
    for (const label of labels) this.#labels.delete(label);
    return this.#patch(labelled(labels, null)).then(
      () => [],
      () => [`the test’s labels on ${objectPath(this.#namespace)}, which expire by themselves`],
    );
  }

  #patch(labels: Readonly<Record<string, string | null>>): Promise<unknown> {
    return patch(this.#session.admin, this.#namespace, { metadata: { labels } });
  }
}

function labelled(labels: Iterable<string>, value: string | null): Record<string, string | null> {
  return Object.fromEntries([...labels].map((label) => [label, value]));
}
