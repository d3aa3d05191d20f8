/** Marks the locks of running tests, so that replicas do not report their writes. */
import { isKubeErrorOfKind } from '../../../api-server/errors.ts';
import { lockApiLocation } from '../../../api-server/lock-resources.ts';
import type { Namespace } from '../../../api-server/objects.ts';
import { objectPath, type ObjectApiLocation } from '../../../api-server/paths.ts';
import { patch } from '../../../api-server/requests.ts';
import { labelsOf } from '../../../api-server/resource.ts';
import { namespaces } from '../../../api-server/resources.ts';
import type { LockRef } from '../../../core/lock.ts';
import {
  lockUnderTestLabelKey,
  lockUnderTestExpiriesByLabel,
  lockUnderTestLabelValue,
} from '../../../stored/test-marks.ts';
import type { TestClusterConnection } from './session.ts';

/**
 * LIMIT: a mark outlasts the steps by this margin, because a suite also waits for its policies and actors, and cleans
 * up. If the command is killed, its marks expire this long after the planned end.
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
   * Marks the locks of tests, except those that exist already, which are real. Also removes expired marks.
   * Resolves to false if the user may not set marks.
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

  /** Removes the mark of one lock, or all marks. Also works after the run was aborted. Returns what could not be removed. */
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
