/** Watches the names of all ServiceAccounts, to find policies that name a nonexistent one. Readiness does not wait for it. */
import { levelOfInterruption } from '../../../kube-client/errors.ts';
import type { ServiceAccount } from '../../../kube-client/objects.ts';
import { serviceAccounts } from '../../../kube-client/resources.ts';
import type { ObjectDeletedUnseen } from '../../../kube-client/resource.ts';
import { Watch } from '../../../kube-client/watch.ts';
import type { CommonDependencyKeys, PickDependencies } from '../../../webhook/replica/context.ts';

/** LIMIT: an installation whose RBAC rules do not allow watching ServiceAccounts causes one Forbidden request in this time. */
const backoff = { capMs: 60_000 };

export class ServiceAccountWatch extends Watch<ServiceAccount> {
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
        disconnected: (error, retryInMs) => {
          const level = levelOfInterruption(error);
          if (this.#isConnected)
            logger[level]({ reason: error.message, retryInMs }, 'watch on ServiceAccounts interrupted');
          this.#isConnected = false;
        },
      },
      { clock, logger, sleep, backoff },
    );
  }

  /** Whether the ServiceAccount `namespace/name` exists. Null if that is not known, because the watch is not synced or not connected. */
  has(account: string): boolean | null {
    if (this.#names.has(account)) return true;
    return this.#isListed && this.#isConnected ? false : null;
  }
}
