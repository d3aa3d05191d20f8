/** A candidate that writes in client-go's format whenever a test calls it, even if the write is illegitimate. */
import type { KubeError } from '../../../src/kube-client/errors.ts';
import { objectAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import { failureOf, microTime, Namespace, withSpec } from '../../support/kube-client/cluster.ts';
import type { TestNamespace } from '../../support/identities.ts';
import { clientFor } from './requests.ts';

/** A pod's writes to Leases. Each resolves to the rejection, or to null. */
export interface Candidate {
  /** Its identity, which is its pod's name. */
  readonly name: string;
  /** Its user name in a review. */
  readonly user: string;
  readonly podUid: string;
  /** The Leases of its namespace, for writes in other forms. */
  readonly locks: Namespace;
  create(lock: string, leaseDurationSeconds: number): Promise<KubeError | null>;
  renew(lock: string): Promise<KubeError | null>;
  /** Immediately replaces the holder with this candidate, or with the identity `as`. */
  take(lock: string, as?: string): Promise<KubeError | null>;
  close(): void;
}

/** Creates a candidate that authenticates as the pod `name`. An existing pod of that name is replaced. */
export async function createCandidate(
  namespace: TestNamespace,
  serviceAccount: string,
  name: string,
): Promise<Candidate> {
  const { kubeconfig, user, podUid } = await namespace.pod(name, serviceAccount);
  const client = clientFor(kubeconfig);
  const locks = new Namespace(client, namespace.name);
  const put = (lock: string, change: (spec: JsonObject) => JsonObject): Promise<KubeError | null> =>
    failureOf(locks.put('leases', lock, (object) => withSpec(object, change(objectAt(object, 'spec')))));
  return {
    name,
    user,
    podUid,
    locks,
    create: (lock, leaseDurationSeconds) => {
      const renewTime = microTime();
      const spec = {
        holderIdentity: name,
        leaseDurationSeconds,
        acquireTime: renewTime,
        renewTime,
        leaseTransitions: 0,
      };
      return failureOf(locks.post('leases', lock, { spec }));
    },
    renew: (lock) =>
      put(lock, ({ holderIdentity }) => {
        if (holderIdentity !== name) throw new Error(`${name} does not hold ${lock}`);
        return { renewTime: microTime() };
      }),
    take: (lock, as = name) =>
      put(lock, ({ leaseTransitions }) => {
        const renewTime = microTime();
        return {
          holderIdentity: as,
          acquireTime: renewTime,
          renewTime,
          leaseTransitions: Number(leaseTransitions) + 1,
        };
      }),
    close: () => client.close(),
  };
}

export async function readHolder(locks: Namespace, lock: string): Promise<string> {
  return textAt(objectAt(await locks.get('leases', lock), 'spec'), 'holderIdentity');
}
