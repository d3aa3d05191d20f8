/**
 * Creates a test's identities on a real cluster: ServiceAccounts, pods that never run, tokens bound to those pods, and impersonated users.
 */
import { createKubeClient, type KubeClient } from '../../../kube-client/client.ts';
import {
  createServiceAccount,
  createUnscheduledPod,
  grantRole,
  requestToken,
  waitUntilRbacAllows,
  kubeConfigWithToken,
  type RbacSubject,
} from '../../../kube-client/login/identity.ts';
import { objectPath } from '../../../kube-client/paths.ts';
import { pods, roleBindings, roles, serviceAccounts } from '../../../kube-client/resources.ts';
import { lockKindApiInfo } from '../../../core/lock.ts';
import type { Actor, Principal, Test } from '../test-case.ts';
import { CreatedObjects } from './created.ts';
import { requireIdentity } from './proxied.ts';
import type { TestSession } from './session.ts';
import { nullOnErrorKind } from '../../../kube-client/errors.ts';

/** LIMIT: far longer than a usual test runs. */
const tokenSeconds = 3_600;
const verbs = ['get', 'create', 'update', 'patch', 'delete'];

/** The actors of one test on a cluster, with an API client for each identity. */
export class LiveActors {
  readonly #session: TestSession;
  readonly #created: CreatedObjects;
  /** The API clients, by the JSON of their user or ServiceAccount, which several actors may share. */
  readonly #clients = new Map<string, KubeClient>();

  constructor(session: TestSession) {
    this.#session = session;
    this.#created = new CreatedObjects(session.admin);
  }

  /** Creates the actors, and lets them write locks. Waits until the API server authenticates and authorizes each of them. */
  async create(test: Test, roleName: string): Promise<void> {
    const { admin, signal } = this.#session;
    const { namespace, kind, name } = test.lock;
    const { group, resource } = lockKindApiInfo[kind];
    const principals = principalsOf(test);
    for (const account of principals.filter((as) => as.kind === 'account')) {
      const path = objectPath({ ...serviceAccounts, namespace: account.namespace, name: account.name });
      const creation = this.#created.create(path, () => createServiceAccount(admin, account));
      await creation.catch(nullOnErrorKind('already-exists'));
    }

    const role = { namespace, name: roleName };
    const locks = { apiGroups: [group], resources: [resource] };
    const rules = [{ ...locks, verbs }];
    const access = { namespace, group, resource, name, verb: 'delete' };
    this.#created.track(objectPath({ ...roles, ...role }), objectPath({ ...roleBindings, ...role }));
    await grantRole(admin, role, { rules, subjects: principals.map(subjectOf) });

    await Promise.all(
      principals.map(async (as) => {
        const client = await this.#connect(as);
        this.#clients.set(JSON.stringify(as), client);
        await requireIdentity(client, as, signal);
        await waitUntilRbacAllows(client, access, describe(as), signal);
      }),
    );
  }

  clientOf({ as, name }: Actor): KubeClient {
    const client = this.#clients.get(JSON.stringify(as));
    if (client === undefined) throw new Error(`the actor ${name} has not been created`);
    return client;
  }

  /** Closes the clients, and deletes the actors' objects. Returns the API paths that could not be deleted. */
  remove(): Promise<readonly string[]> {
    for (const client of this.#clients.values()) client.close();
    return this.#created.removeAll();
  }

  async #connect(as: Principal): Promise<KubeClient> {
    const { admin, config } = this.#session;
    if (as.kind === 'user')
      return createKubeClient(config, { impersonate: { user: as.name, groups: as.groups } });
    const { namespace, pod: name } = as;
    let pod = null;
    if (name !== null) {
      const path = objectPath({ ...pods, namespace, name });
      pod = await this.#created.create(path, () => createUnscheduledPod(admin, { namespace, name }, as.name));
    }
    const token = await requestToken(admin, as, { pod, expirationSeconds: tokenSeconds });
    return createKubeClient(kubeConfigWithToken(config, token));
  }
}

/** The distinct users and ServiceAccounts as which a test's actors write. */
export function principalsOf({ start, steps }: Test): readonly Principal[] {
  const all = [start, ...steps].flatMap((each) => each?.actor.as ?? []);
  return [...new Map(all.map((as) => [JSON.stringify(as), as])).values()];
}

function subjectOf(as: Principal): RbacSubject {
  return as.kind === 'user'
    ? { kind: 'User', apiGroup: 'rbac.authorization.k8s.io', name: as.name }
    : { kind: 'ServiceAccount', namespace: as.namespace, name: as.name };
}

function describe(as: Principal): string {
  if (as.kind === 'user') return `the user \`${as.name}\``;
  return as.pod === null ? `the ServiceAccount \`${as.name}\`` : `the pod \`${as.pod}\``;
}
