/** The way from the API servers to the replicas: a Service whose endpoints follow the readiness probes, and the TLS handshake. */
import { X509Certificate } from 'node:crypto';
import { listAt, textAt, type JsonObject } from '../../src/general/json.ts';
import type { ApiNode } from './api-node.ts';
import type { CallResult, Verdict } from './api-server/admission.ts';
import { pemsIn } from './checks/certificates.ts';
import type { Cluster } from './cluster.ts';
import { webhookHost, type Replica } from './replica.ts';

const probeMs = 1_000;
/** A replica that answers no probe stays an endpoint for this long. */
const probesFailMs = { paused: 10_000, ended: 2_000 };

export class Service {
  /** A NetworkPolicy drops the calls. */
  isBlocked = false;
  /** Asked for each call. True: the call fails at once. */
  losesCall: (review: JsonObject) => boolean = () => false;
  /** Before Kubernetes 1.37, an API server sends its calls over one connection. Since then, each may reach another replica. */
  keepsConnections = false;
  /** The reviews of these namespaces go over one connection, to the oldest endpoint. */
  readonly sticky = new Set<string>();
  /** The replica that gets all reviews, for scripts that depend on who checks a write. */
  pinned: Replica | null = null;
  /** By the name of a pod: the replica that gets its reviews. */
  readonly routes = new Map<string, Replica>();
  /** When a replica last answered a review. */
  answeredAt = -Infinity;
  /** Whether each review was allowed, by its uid. This includes the answers that came too late. */
  readonly answers = new Map<string, boolean>();
  /** The reviews that a replica has rejected in time, without dry runs. */
  readonly rejected: JsonObject[] = [];
  /** When the policy of each namespace has rejected a write that was no dry run. */
  readonly #rejections = new Map<string, number[]>();
  readonly #cluster: Cluster;
  /** The endpoints, and when each last passed its probe. */
  readonly #endpoints = new Map<Replica, number>();
  readonly #connections = new Map<ApiNode, Replica>();
  readonly #validities = new Map<string, readonly (readonly [number, number])[]>();
  readonly #judges = new WeakMap<object, Replica>();
  #reviews = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.scheduler.every(probeMs, () => this.#probe());
  }

  call(node: ApiNode, webhook: JsonObject, review: JsonObject): Promise<CallResult> {
    const { scheduler, network } = this.#cluster;
    if (this.#endpoints.size === 0) return Promise.resolve('no endpoints available for service "lockwarden"');
    if (this.losesCall(review)) return Promise.resolve('connection refused');
    const [pod] = listAt(review, 'userInfo', 'extra', 'authentication.kubernetes.io/pod-name');
    const replica = this.routes.get(String(pod)) ?? this.#endpointFor(node, textAt(review, 'namespace'));
    const url = textAt(webhook, 'clientConfig', 'url');
    const { process } = replica;
    if (process.state === 'ended' || !replica.isListening) return Promise.resolve('connection refused');
    return new Promise((resolve) => {
      const timeout = scheduler.after(Number(webhook['timeoutSeconds']) * 1000, () =>
        resolve('context deadline exceeded'),
      );
      const isAwaited = (): boolean => scheduler.now < timeout.at;
      const answer = (result: CallResult): void =>
        void scheduler.after(network.latencyMs(), () => {
          timeout.run = null;
          resolve(result);
        });
      if (this.isBlocked || node.isCutOffFromPods || process.isCutOff) return;
      // A paused replica checks the review when it wakes up, although the API server has given up by then.
      process.receive(network.latencyMs(), () => {
        const failure = isAwaited() ? this.#shakeHands(node, replica, webhook) : null;
        if (failure !== null) answer(failure);
        else
          void replica
            .review({ uid: `review-${(this.#reviews += 1)}`, ...review }, url, isAwaited)
            .then((response) => {
              if (isAwaited()) this.answeredAt = scheduler.now;
              answer(response);
              if (!isRecorded(webhook)) return;
              this.#note(response, replica, review);
              if (!response.allowed && isAwaited() && review['dryRun'] !== true) this.rejected.push(review);
            });
      });
    });
  }

  /** The replica that has answered the call which is recorded, if any. */
  judgeOf({ calls }: Verdict): Replica | undefined {
    return calls.flatMap((each) => (typeof each === 'string' ? [] : (this.#judges.get(each) ?? []))).at(0);
  }

  rejectionsIn(namespace: string): readonly number[] {
    return this.#rejections.get(namespace) ?? [];
  }

  #endpointFor(node: ApiNode, namespace: string): Replica {
    if (this.pinned !== null) return this.pinned;
    const endpoints = [...this.#endpoints.keys()];
    if (this.sticky.has(namespace)) return endpoints[0]!;
    const kept = this.#connections.get(node);
    if (kept !== undefined && this.#endpoints.has(kept) && kept.process.state !== 'ended') return kept;
    const replica = this.#cluster.random.pick(endpoints);
    if (this.keepsConnections) this.#connections.set(node, replica);
    return replica;
  }

  #note(response: Exclude<CallResult, string>, judge: Replica, review: JsonObject): void {
    this.#judges.set(response, judge);
    this.answers.set(response.uid, response.allowed);
    const [, namespace] = /, lockpolicy\/([^/]+)\/policy]$/.exec(response.status?.message ?? '') ?? [];
    if (namespace !== undefined && review['dryRun'] !== true)
      this.#rejections.set(namespace, [...this.rejectionsIn(namespace), this.#cluster.scheduler.now]);
  }

  #probe(): void {
    const { replicas, scheduler } = this.#cluster;
    for (const replica of new Set([...replicas, ...this.#endpoints.keys()])) {
      const { state } = replica.process;
      if (state === 'running' && replica.server.readiness.ready) this.#endpoints.set(replica, scheduler.now);
      else if (
        state === 'running' ||
        scheduler.now - (this.#endpoints.get(replica) ?? 0) > probesFailMs[state]
      )
        this.#endpoints.delete(replica);
    }
  }

  /** Why the handshake fails, or null. */
  #shakeHands(node: ApiNode, replica: Replica, webhook: JsonObject): string | null {
    const { certPem } = replica;
    if (certPem === null) return 'EOF';
    const bundle = textAt(webhook, 'clientConfig', 'caBundle');
    const key = certPem + bundle;
    const validities = this.#validities.get(key) ?? pathsOf(certPem, atob(bundle));
    this.#validities.set(key, validities);
    const nowMs = node.api.nowMs();
    const isValid = validities.some(([fromMs, untilMs]) => fromMs <= nowMs && nowMs <= untilMs);
    const why =
      validities.length === 0 ? 'certificate signed by unknown authority' : 'certificate has expired';
    this.#cluster.invariants.certificates.served(replica, isValid ? null : why);
    return isValid ? null : `tls: failed to verify certificate: x509: ${why}`;
  }
}

/** A write that goes to an entry which fails closed also goes to one that fails open. Replicas record only that call. */
function isRecorded(webhook: JsonObject): boolean {
  return webhook['failurePolicy'] === 'Ignore' || textAt(webhook, 'name').startsWith('canary');
}

/** From when until when each path from the leaf to a trusted CA is valid. This does not use lockwarden's own verifier. */
function pathsOf(chainPem: string, bundlePem: string): (readonly [number, number])[] {
  const [leaf, ...intermediates] = certificatesIn(chainPem);
  const anchors = certificatesIn(bundlePem);
  const extend = (path: readonly X509Certificate[]): (readonly [number, number])[] => {
    const signs = (issuer: X509Certificate): boolean =>
      issuer.ca && !path.includes(issuer) && path.at(-1)!.verify(issuer.publicKey);
    const complete = anchors.filter(signs).map((anchor) => [...path, anchor]);
    const validities = complete.map((each) => {
      const from = Math.max(...each.map(({ validFrom }) => Date.parse(validFrom)));
      return [from, Math.min(...each.map(({ validTo }) => Date.parse(validTo)))] as const;
    });
    return [...validities, ...intermediates.filter(signs).flatMap((issuer) => extend([...path, issuer]))];
  };
  return leaf?.checkHost(webhookHost) === undefined ? [] : extend([leaf]);
}

function certificatesIn(pem: string): X509Certificate[] {
  return pemsIn(pem).map((each) => new X509Certificate(each));
}
