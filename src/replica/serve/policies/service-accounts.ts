/**
 * Watches the names of all ServiceAccounts, to detect policies that name a ServiceAccount that does not exist. Readiness does not wait for
 * this watch.
 */
import type { ServiceAccount } from '../../../api-server/objects.ts';
import { serviceAccounts } from '../../../api-server/resources.ts';
import type { ObjectDeletedUnseen } from '../../../api-server/resource.ts';
import { Watch } from '../../../api-server/watch.ts';
import type { CommonDependencyKeys, PickDependencies } from '../context.ts';

/**
 * LIMIT: a failed watch on ServiceAccounts backs off to one attempt a minute. So an installation whose RBAC rules were not upgraded causes
 * only one Forbidden request a minute.
 */
const backoff = { capMs: 60_000 };

export class ServiceAccountNameWatch extends Watch<ServiceAccount> {
  readonly #names = new Set<string>();
  #isListed = false;
  #isConnected = true;

  constructor({ client, clock, logger, sleep }: PickDependencies<CommonDependencyKeys>) {
    const add = ({ namespace, name }: ObjectDeletedUnseen): void =>
      void this.#names.add(`${namespace}/${name}`);
    const remove = ({ namespace, name }: ObjectDeletedUnseen): void =>
      void this.#names.delete(`${namespace}/${name}`);
    super(
      client,
      { ...serviceAccounts, metadataOnly: true },
      {
        listed: (objects) => objects.forEach(add),
        synced: () => (this.#isListed = true),
        added: add,
        modified: add,
        deleted: remove,
        deletedUnseen: remove,
        connected: () => (this.#isConnected = true),
        disconnected: ({ message: reason }, retryInMs) => {
          if (this.#isConnected) logger.warn({ reason, retryInMs }, 'watch on ServiceAccounts interrupted');
          this.#isConnected = false;
        },
      },
      { clock, logger, sleep, backoff },
    );
  }

  /** Whether the ServiceAccount `namespace/name` exists. Null if it has not been seen and the watch is not synced. */
  has(account: string): boolean | null {
    if (this.#names.has(account)) return true;
    return this.#isListed && this.#isConnected ? false : null;
  }
}
