/** A namespace in which the pods of one program write one lock, and compare each answer with the manual. */
import { unansweredTheftPattern } from '../../../src/webhook/registration/webhook-configuration.ts';
import type { KubeRequest } from '../../../src/kube-client/client.ts';
import type { KubeError } from '../../../src/kube-client/errors.ts';
import type { ProtectionState } from '../../../src/features/protection/protection.ts';
import { textAt, type JsonObject } from '../../../src/general/json.ts';
import { formatMetaV1Time } from '../../../src/core/locks/recorded-time.ts';
import { withMetadataChanges } from '../../../src/inspect/admission/json.ts';
import { collectionPath } from '../api-server/resources.ts';
import type { Actor, Cluster } from '../cluster.ts';
import { heldRecord, leaseDialects, readingOf, releasedRecord, withRecord } from '../dialects.ts';
import { podUser } from '../pod.ts';
import { Process } from '../process.ts';

/** `passes`, or the reason of a warning or a rejection. */
export type Answer = 'passes' | `warns of ${string}` | `rejects for ${string}`;

export interface Writer {
  readonly name: string;
  readonly userInfo: Actor['userInfo'];
  readonly manager: string;
  readonly pod?: JsonObject;
}

const invariant = 'programs with unusual habits get the answers of the manual';

export class Stage {
  readonly cluster: Cluster;
  readonly namespace: string;
  name = 'work';
  dialect = leaseDialects[0]!;
  /** So long that the lock stays live without renewals. */
  leaseMs = 120_000;
  /** By default, other replicas know of a write before the next one comes. */
  betweenStepsMs = 1_300;
  readonly #habit: string;

  constructor(cluster: Cluster, namespace: string, habit: string) {
    this.cluster = cluster;
    this.namespace = namespace;
    this.#habit = habit;
    this.createNamespace();
  }

  get stored(): JsonObject | null {
    return this.cluster.api.etcd.get(this.dialect.kind, this.namespace, this.name);
  }

  createNamespace(labels = {}): void {
    this.cluster.api.store({ kind: 'Namespace', metadata: { name: this.namespace, labels } });
  }

  /** Null deletes the policy. */
  async applyPolicy(spec: JsonObject | null, name = 'rules'): Promise<void> {
    const { api } = this.cluster;
    if (spec === null) api.etcd.delete(api.etcd.get('LockPolicy', this.namespace, name)!);
    else api.store({ kind: 'LockPolicy', metadata: { namespace: this.namespace, name }, spec });
    await this.wait();
  }

  /** Starts a pod. By default it is one more replica of a Deployment. */
  pod(name = this.#newName(), account = 'app', env: readonly object[] = []): Writer {
    const { namespace } = this;
    const uid = this.cluster.random.uuid();
    const pod = this.cluster.api.etcd.put({
      kind: 'Pod',
      apiVersion: 'v1',
      metadata: { namespace, name, uid, creationTimestamp: this.#time },
      spec: {
        nodeName: 'node',
        serviceAccountName: account,
        restartPolicy: 'Never',
        containers: [{ name: 'main', env }],
      },
      status: {
        phase: 'Running',
        containerStatuses: [{ name: 'main', state: { running: { startedAt: this.#time } } }],
      },
    });
    return { name, userInfo: podUser(namespace, account, { name, uid }), manager: 'app', pod };
  }

  /** Somebody with a kubeconfig. */
  person(name: string, ...groups: readonly string[]): Writer {
    return { name, userInfo: { username: name, groups: [...groups, 'system:authenticated'] }, manager: name };
  }

  /** The kubelet reports that the pod has ended. */
  async end({ pod }: Writer, exitCode: number): Promise<void> {
    const terminated = {
      exitCode,
      reason: exitCode === 0 ? 'Completed' : 'Error',
      startedAt: textAt(pod, 'metadata', 'creationTimestamp'),
      finishedAt: this.#time,
      containerID: 'containerd://1',
    };
    const status = {
      phase: exitCode === 0 ? 'Succeeded' : 'Failed',
      containerStatuses: [{ name: 'main', state: { terminated } }],
    };
    this.cluster.api.etcd.put({ ...pod, status });
    await this.wait(2_500);
  }

  /** The kubelet reports that the container has crashed, and runs again. */
  async restart({ pod }: Writer): Promise<void> {
    const startedAt = textAt(pod, 'metadata', 'creationTimestamp');
    const terminated = {
      exitCode: 137,
      reason: 'Error',
      startedAt,
      finishedAt: this.#time,
      containerID: 'containerd://1',
    };
    const container = {
      name: 'main',
      state: { running: { startedAt: this.#time } },
      lastState: { terminated },
      restartCount: 1,
    };
    this.cluster.api.etcd.put({ ...pod, status: { phase: 'Running', containerStatuses: [container] } });
    await this.wait();
  }

  /** Stores a held lock that no replica has seen being taken, and waits until they have looked for its pod. */
  async holdUnseen({ manager }: Writer, holder: string, annotations = {}): Promise<void> {
    const { cluster, namespace, name, dialect, leaseMs } = this;
    const record = heldRecord(dialect, null, { holder, leaseMs, nowMs: Math.floor(cluster.api.nowMs()) });
    cluster.otherLocks += 1;
    cluster.api.store(
      withRecord(dialect.kind, { kind: dialect.kind, metadata: { namespace, name, annotations } }, record),
      manager,
    );
    await this.wait(3_000);
  }

  /** Takes or renews the lock as client-go would. `changes` replaces fields of that record, and undefined removes one. */
  hold(writer: Writer, holder: string, answer: Answer, changes: JsonObject = {}): Promise<void> {
    const { stored, dialect, leaseMs } = this;
    const term = { holder, leaseMs, nowMs: Math.floor(this.cluster.api.nowMs()) };
    return this.#write(
      writer,
      { ...heldRecord(dialect, stored && readingOf(stored), term), ...changes },
      answer,
      `holds it as ${holder}`,
    );
  }

  /** Tries to create the Lease although it exists, as the controller of coordinated elections does. */
  failToCreate(writer: Writer, holder: string): Promise<void> {
    const { dialect, namespace, name, leaseMs } = this;
    const record = heldRecord(dialect, null, {
      holder,
      leaseMs,
      nowMs: Math.floor(this.cluster.api.nowMs()),
    });
    const body = withRecord(dialect.kind, { metadata: { name } }, record);
    const request = { method: 'POST', path: collectionPath(dialect.kind, namespace), body } as const;
    return this.#send(
      writer,
      request,
      `rejects for leases.coordination.k8s.io "${name}" already exists`,
      'creates it again',
    );
  }

  release(writer: Writer, answer: Answer): Promise<void> {
    const record = releasedRecord(this.dialect, readingOf(this.stored), Math.floor(this.cluster.api.nowMs()));
    return this.#write(writer, record, answer, 'releases it');
  }

  setStamps(writer: Writer, managedFields: readonly unknown[], answer: Answer): Promise<void> {
    const body = withMetadataChanges(this.stored ?? {}, { managedFields });
    return this.#send(writer, { method: 'PUT', path: this.#path, body }, answer, 'replaces the stamps');
  }

  delete(writer: Writer, answer: Answer): Promise<void> {
    return this.#send(writer, { method: 'DELETE', path: this.#path }, answer, 'deletes it');
  }

  /** From now on, each lookup of a pod in this namespace takes `ms` longer. */
  delayLookups(ms: number): void {
    const { network } = this.cluster;
    const { onSend } = network;
    network.onSend = (peer, request) =>
      onSend(peer, request) + (request.path.includes(`/${this.namespace}/pods`) ? ms : 0);
  }

  /** A time for a record, this far from now. */
  timeIn(ms: number): string {
    return this.dialect.time(Math.floor(this.cluster.api.nowMs()) + ms);
  }

  wait(ms = this.betweenStepsMs): Promise<void> {
    return this.cluster.scheduler.wait(ms);
  }

  expect(what: string, found: unknown, wanted: unknown): void {
    const detail = `${this.#habit}: ${what}: ${String(found)}, and not: ${String(wanted)}`;
    this.cluster.trace.check(invariant, found === wanted, detail);
  }

  /** What any replica says of the lock's protection. */
  expectState(wanted: ProtectionState): void {
    const { namespace, name, dialect } = this;
    const replica = this.cluster.replicas.find((each) => each.isAtWork && each.says('canary') === true);
    if (replica !== undefined)
      this.expect('its state', replica.protectionOf({ kind: dialect.kind, namespace, name }).state, wanted);
  }

  /** For the work of the replicas' leader, which may have to be elected first. */
  async expectSoon(what: string, read: () => unknown, wanted: unknown): Promise<void> {
    for (let second = 0; second < 25 && read() !== wanted; second += 1) await this.wait(1_000);
    this.expect(what, read(), wanted);
  }

  #newName(): string {
    const { random, api } = this.cluster;
    const name = `app-7d4b9c6f8d-${random.text(5, 'bcdfghjk')}`;
    return api.etcd.get('Pod', this.namespace, name) === null ? name : this.#newName();
  }

  get #path(): string {
    return `${collectionPath(this.dialect.kind, this.namespace)}/${this.name}`;
  }

  get #time(): string {
    return formatMetaV1Time(this.cluster.api.nowMs());
  }

  #write(writer: Writer, record: JsonObject, answer: Answer, what: string): Promise<void> {
    const { stored, name, dialect, namespace } = this;
    const body = withRecord(dialect.kind, stored ?? { metadata: { name } }, record);
    if (stored !== null) return this.#send(writer, { method: 'PUT', path: this.#path, body }, answer, what);
    this.cluster.otherLocks += 1;
    return this.#send(
      writer,
      { method: 'POST', path: collectionPath(dialect.kind, namespace), body },
      answer,
      what,
    );
  }

  async #send(writer: Writer, request: KubeRequest, wanted: Answer, what: string): Promise<void> {
    const { scheduler, network, trace } = this.cluster;
    const process = new Process(scheduler, writer.name, { aheadMs: 0 });
    trace.note(writer.name, `${what} (${this.namespace}/${this.name})`);
    const actor = { ...writer, role: 'administrator', identity: writer.name, process };
    const answer = await network
      .clientFor(actor)
      .request(request)
      .then(
        ({ warnings: [first] }) => (first === undefined ? 'passes' : `warns of ${reasonIn(first)}`),
        (error: unknown) => `rejects for ${reasonIn((error as KubeError).message)}`,
      );
    this.expect(`${writer.name} ${what}`, answer, wanted);
    await this.wait();
  }
}

function reasonIn(message: string): string {
  if (message.includes('lockwarden reserves this deleted lock')) return 'the reservation';
  if (unansweredTheftPattern.test(message)) return 'lack of an answer';
  return /\[lockwarden \w+ (\w+)/.exec(message)?.[1] ?? message;
}
