/**
 * Marks the locks and namespaces of running tests with labels on lockwarden's own namespace. The mark of a lock keeps its thefts out of all
 * reports, and that of a namespace keeps the cluster's policies out of it. Replicas that know only the first kind ignore the second.
 */
import { isKubeError } from '../../../kube-client/errors.ts';
import type { Namespace } from '../../../kube-client/objects.ts';
import { objectPath, type ObjectLocation } from '../../../kube-client/paths.ts';
import { patch } from '../../../kube-client/requests.ts';
import { labelsOf } from '../../../kube-client/resource.ts';
import { namespaces } from '../../../kube-client/resources.ts';
import { nameStoodFor, testMarkPrefix } from '../../../policy/test-namespaces.ts';
import type { Labels } from '../../../policy/selector.ts';
import { testMarkKey, readTestMarks, testMarkValue } from '../../../webhook/policies/test-marks.ts';
import { CreatedObjects } from './created.ts';
import type { TestSession } from './session.ts';
import type { Stage } from './stage.ts';

/**
 * LIMIT: a mark expires this long after the planned end of the steps, and then another run may delete the stage. The margin covers setup and
 * cleanup on a slow cluster.
 */
const marginMs = 600_000;

export class TestMarks {
  readonly #session: TestSession;
  readonly #namespace: ObjectLocation<Namespace>;
  #labels: readonly string[] = [];

  constructor(session: TestSession, ownNamespace: string) {
    this.#session = session;
    this.#namespace = { ...namespaces, name: ownNamespace };
  }

  /** Marks the stages, and removes what killed runs have left. Resolves to false if the user may not patch lockwarden's namespace. */
  async add(stages: readonly Stage[], durationMs: number): Promise<boolean> {
    const value = testMarkValue(this.#session.nowMs() + durationMs + marginMs);
    try {
      const expired = await this.#sweep();
      this.#labels = stages.flatMap((stage) => [
        testMarkKey(stage.test.lock),
        ...[...stage.namespaces.keys()].map((name) => testMarkPrefix + name),
      ]);
      await this.#patch({ ...labelled(expired, null), ...labelled(this.#labels, value) });
      return true;
    } catch (error) {
      if (!isKubeError(error, 'forbidden')) throw error;
      this.#labels = [];
      return false;
    }
  }

  /** Removes the marks, also after an abort. Returns a description of what could not be removed. */
  async remove(): Promise<readonly string[]> {
    if (this.#labels.length === 0) return [];
    return this.#patch(labelled(this.#labels, null)).then(
      () => [],
      () => [`the test’s labels on ${objectPath(this.#namespace)}, which a later run removes`],
    );
  }

  /** Deletes the namespaces whose marks have expired, and returns the keys of all expired marks. */
  async #sweep(): Promise<readonly string[]> {
    const session = this.#session;
    const own = await this.#labelsOf(this.#namespace);
    const marks = [...readTestMarks(own)];
    const expired = marks.filter(([, untilMs]) => untilMs <= session.nowMs()).map(([key]) => key);
    const left = new CreatedObjects(session.admin);
    for (const name of expired.map((key) => key.slice(testMarkPrefix.length))) {
      const place = { ...namespaces, name };
      if (nameStoodFor(name, await this.#labelsOf(place), own) !== null) left.track(objectPath(place));
    }
    await left.removeAll();
    return expired;
  }

  async #labelsOf(place: ObjectLocation<Namespace>): Promise<Labels> {
    return labelsOf((await this.#session.get(place)) ?? {});
  }

  #patch(labels: Readonly<Record<string, string | null>>): Promise<unknown> {
    return patch(this.#session.admin, this.#namespace, { metadata: { labels } });
  }
}

function labelled(labels: readonly string[], value: string | null): Record<string, string | null> {
  return Object.fromEntries(labels.map((label) => [label, value]));
}
