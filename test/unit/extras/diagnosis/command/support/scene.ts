/** Writes the audit log of some pods of one ServiceAccount. Times are seconds after `t0`. */
import type { JsonObject } from '../../../../../../src/general/json.ts';
import { timeAt } from '../../../diagnosis/objects.ts';

// Two pods of a Deployment, and two of its next revision.
export const a = 'app-7d4b9c8f6d-bbbbb';
export const b = 'app-7d4b9c8f6d-ccccc';
export const c = 'app-5c9f7b6d48-ddddd';
export const d = 'app-5c9f7b6d48-fffff';

type Period = readonly [from: number, to: number];

interface Request {
  readonly verb?: string;
  readonly code?: number;
  readonly agent?: string;
  readonly uid?: string;
  readonly account?: string;
  readonly query?: string;
  readonly message?: string;
  /** The user that the pod impersonates. */
  readonly as?: string;
}

interface Leading extends Request {
  readonly lock?: string;
  readonly identity?: string;
  readonly every?: number;
  readonly transitions?: number;
  /** Replaces fields of the Lease's spec. */
  readonly spec?: JsonObject;
  readonly releases?: boolean;
}

interface Working extends Request {
  /** `RESOURCE/NAME`, with the group after the resource. */
  readonly object?: string;
  readonly every?: number;
}

export class Scene {
  readonly #events: JsonObject[] = [];
  readonly #locks = new Set<string>();
  readonly #level: string;

  /** `level` is that of Leases, and of requests with a body. Everything else is logged at Metadata. */
  constructor(level: string) {
    this.#level = level;
  }

  get log(): string {
    return this.#events.map((event) => `${JSON.stringify(event)}\n`).join('');
  }

  leads(pod: string, [from, to]: Period, how: Leading = {}): this {
    const { lock = 'app', identity = `${pod}_1`, every = 2, transitions = 0 } = how;
    const write = (second: number, holderIdentity: string): void => {
      const verb = from === 0 && !this.#locks.has(lock) ? 'create' : (how.verb ?? 'update');
      const times = { acquireTime: timeAt(from), renewTime: timeAt(second) };
      const spec = { holderIdentity, leaseDurationSeconds: Math.max(15, 5 * every), ...times };
      const object = {
        kind: 'Lease',
        metadata: { namespace: 'team', name: lock },
        spec: { ...spec, leaseTransitions: transitions, ...how.spec },
      };
      this.#locks.add(lock);
      this.#add(pod, second, `leases.coordination.k8s.io/${lock}`, { ...how, verb }, object);
    };
    for (let second = from; second <= to; second += every) write(second, identity);
    if (how.releases === true) write(to + 0.2, '');
    return this;
  }

  works(pod: string, [from, to]: Period, how: Working = {}): this {
    for (let second = from; second <= to; second += how.every ?? 1)
      this.#add(pod, second + 0.1, how.object ?? 'configmaps/state', how);
    return this;
  }

  /** Leads, and works for exactly that time. */
  runs(pod: string, period: Period, how: Leading & Working = {}): this {
    return this.leads(pod, period, how).works(pod, period, { ...how, verb: 'patch' });
  }

  /** A request of an administrator. */
  does(second: number, verb: string, object: string, body?: JsonObject): this {
    this.#add('', second, object, { verb }, body);
    return this;
  }

  #add(pod: string, second: number, target: string, request: Request, object?: JsonObject): void {
    const { verb = 'patch', code = 200, agent = 'manager/v1', uid = pod, account = 'team:app' } = request;
    const [, resource, apiGroup, name, subresource] = /^(\w+)\.?([^/]*)\/([^/]*)\/?(.*)/.exec(target) ?? [];
    const extra = {
      'authentication.kubernetes.io/pod-name': [pod],
      'authentication.kubernetes.io/pod-uid': [uid],
    };
    const level = object === undefined ? 'Metadata' : this.#level;
    this.#events.push({
      kind: 'Event',
      apiVersion: 'audit.k8s.io/v1',
      level,
      auditID: String(this.#events.length),
      stage: 'ResponseComplete',
      requestURI: `/${request.query ?? ''}`,
      verb,
      user: pod === '' ? { username: 'admin' } : { username: `system:serviceaccount:${account}`, extra },
      ...(request.as !== undefined && { impersonatedUser: { username: request.as } }),
      userAgent: agent,
      objectRef: { resource, namespace: 'team', name, apiGroup, ...(subresource !== '' && { subresource }) },
      responseStatus: { metadata: {}, code, message: request.message },
      ...(level !== 'Metadata' && { requestObject: object, responseObject: object }),
      requestReceivedTimestamp: timeAt(second).replace('Z', '000Z'),
      stageTimestamp: timeAt(second + 0.01).replace('Z', '000Z'),
    });
  }
}
