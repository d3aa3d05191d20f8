/** Tracks the objects that tests create on a cluster, to delete them afterwards. */
import type { KubeClient } from '../../../kube-client/client.ts';
import { isKubeError, KubeError } from '../../../kube-client/errors.ts';

export class CreatedObjects {
  readonly #admin: KubeClient;
  readonly #paths: string[] = [];

  constructor(admin: KubeClient) {
    this.#admin = admin;
  }

  /** Notes objects for deletion. The objects need not ever exist, but their names must be unique to this run. */
  track(...paths: readonly string[]): void {
    this.#paths.push(...paths);
  }

  /** Creates an object with `send`, and tracks it unless the API server rejects the request. */
  async create<T>(path: string, send: () => Promise<T>): Promise<T> {
    // Before the request, because the object may be created even if the response is lost.
    this.#paths.push(path);
    try {
      return await send();
    } catch (error) {
      if (error instanceof KubeError && error.status !== null)
        this.#paths.splice(this.#paths.lastIndexOf(path), 1);
      throw error;
    }
  }

  /** Deletes the tracked objects, newest first. Returns the API paths that could not be deleted. */
  async removeAll(): Promise<readonly string[]> {
    const body = { apiVersion: 'v1', kind: 'DeleteOptions', gracePeriodSeconds: 0 };
    const leftovers: string[] = [];
    for (let path = this.#paths.pop(); path !== undefined; path = this.#paths.pop()) {
      try {
        await this.#admin.request({ method: 'DELETE', path, body });
      } catch (error) {
        if (!isKubeError(error, 'not-found')) leftovers.push(path);
      }
    }
    return leftovers;
  }
}
