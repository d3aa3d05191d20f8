/** A rotation keeps its waits (docs/development/rotation.md). They protect API servers and replicas that are behind, which few runs have. */
import { X509Certificate } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { webhookConfigurationName } from '../../../src/webhook/registration/webhook-configuration.ts';
import { parseCaSecret } from '../../../src/certificates/read-authority.ts';
import { caSecretName } from '../../../src/certificates/secret-store.ts';
import { listAt, objectAt, parseJson, textAt } from '../../../src/general/json.ts';
import { replicasConfigMapName } from '../../../src/webhook/replica/presence.ts';
import type { Cluster } from '../cluster.ts';
import { excuseAmong, type Excuse } from '../excuses.ts';
import { ownNamespace, type LogLine, type Replica } from '../replica.ts';
import { pemsIn } from './certificates.ts';
import { impreciseMs, type Check, type Write } from './check.ts';

export class Rotations implements Check {
  readonly #cluster: Cluster;
  /** When each CA was first in the webhook configuration. */
  readonly #publishedAt = new Map<string, number>();
  /** When each CA was last seen to be the one in use. */
  readonly #usedAt = new Map<string, number>();
  /** When no replica had a certificate. The leader does not wait then, and the roster tells it of the end a moment later. */
  #unservedAt = -Infinity;
  /** Whether the Secret has yet to be created, or somebody has deleted or edited it since. */
  #isSecretHurt = true;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  eachSecond(): void {
    const { api, scheduler, replicas } = this.#cluster;
    if (replicas.every(({ certPem }) => certPem === null)) this.#unservedAt = scheduler.now;
    for (const pem of authoritiesIn(api.etcd.get('Secret', ownNamespace, caSecretName), 'ca.crt'))
      this.#usedAt.set(pem, scheduler.now);
  }

  logged(replica: Replica, { message, fields }: LogLine): void {
    const { trace, replicas, invariants, scheduler } = this.#cluster;
    if (message !== 'authority step' || !['create', 'replaceBroken'].includes(textAt(fields, 'step'))) return;
    trace.check(
      'a CA is given up only if its Secret is lost or damaged',
      this.#isSecretHurt,
      textAt(fields, 'reason'),
    );
    this.#isSecretHurt = invariants.restoredAt > 0;
    // With nobody known to serve the lost CA, the leader does not wait for API servers to load the new one.
    if (replicas.every((each) => each === replica || !each.process.isInReachFor(15_000)))
      invariants.certificates.trustEditedAt = scheduler.now;
  }

  stored({ attempt: { name, resource, oldObject, object }, actor }: Write): void {
    const { scheduler, api } = this.#cluster;
    const isOfData =
      object === null || !isDeepStrictEqual(objectAt(object, 'data'), objectAt(oldObject, 'data'));
    this.#isSecretHurt ||= actor.role === 'administrator' && name === caSecretName && isOfData;
    if (actor.role !== 'lockwarden') return;
    const isConfiguration =
      resource.kind === 'ValidatingWebhookConfiguration' && name === webhookConfigurationName;
    if (isConfiguration)
      for (const pem of trustedBy(object))
        if (!this.#publishedAt.has(pem)) this.#publishedAt.set(pem, scheduler.now);
    if (name === replicasConfigMapName) this.#checkRoster(oldObject, object, actor.identity);
    if (isConfiguration)
      for (const pem of lacking(trustedBy(oldObject), trustedBy(object))) this.#dropped(pem);
    if (resource.kind !== 'Secret' || name !== caSecretName || isDamaged(oldObject, api.nowMs())) return;
    const kept = (secret: unknown): readonly string[] => authoritiesIn(secret, 'ca.crt', 'retired-ca.crt');
    for (const pem of lacking(kept(oldObject), kept(object))) this.#retired(pem);
    const [old] = authoritiesIn(oldObject, 'ca.crt');
    const [current] = authoritiesIn(object, 'ca.crt');
    if (old !== undefined && current !== undefined && current !== old && this.#isValid(old))
      this.#switchedTo(current);
  }

  /** The leader waits for a replica that is cut off only as long as it has a line. */
  #checkRoster(before: unknown, after: unknown, writer: string): void {
    const { trace, api } = this.#cluster;
    const isDropped = ([name, line]: [string, unknown]): boolean =>
      name !== writer &&
      textAt(after, 'data', name) === '' &&
      api.nowMs() - Number(objectAt(parseJson(String(line)))['saidAtMs']) < 300_000;
    const [name] = Object.entries(objectAt(before, 'data')).find(isDropped) ?? [];
    trace.check(
      'a replica that has stopped reporting stays in the roster for five minutes',
      name === undefined,
      `${writer} has removed ${name ?? ''}`,
      this.#excuse,
    );
  }

  #switchedTo(pem: string): void {
    const { trace, scheduler, protection, replicas, invariants } = this.#cluster;
    const excuse = excuseAmong({
      'the CA bundle was replaced': protection.calmAt < invariants.certificates.trustEditedAt,
      'no replica is known to serve':
        scheduler.now - this.#unservedAt < impreciseMs ||
        replicas.every(({ certPem, isAtWork }) => certPem === null || !isAtWork),
    });
    const waitedMs = Math.round(scheduler.now - (this.#publishedAt.get(pem) ?? Infinity));
    trace.check(
      'a new CA is used only after API servers had time to load it',
      waitedMs > this.#lifetimes.publishDwellMs - impreciseMs,
      `it was published ${waitedMs} ms ago`,
      excuse ?? this.#excuse,
    );
  }

  #retired(pem: string): void {
    this.#cluster.trace.check(
      'an old CA stays trusted for as long as it may be needed',
      this.#mayGo(pem),
      'one was retired too early',
      this.#excuse,
    );
  }

  /** A CA that was lost with the Secret may go early, but not while a replica in the roster serves under it. */
  #dropped(pem: string): void {
    const { trace, replicas, api, protection, invariants } = this.#cluster;
    const isEdited = protection.calmAt < invariants.certificates.trustEditedAt;
    const roster = objectAt(api.etcd.get('ConfigMap', ownNamespace, replicasConfigMapName), 'data');
    const { publicKey } = new X509Certificate(pem);
    const wronged = replicas.find(
      ({ name, certPem, process, isStopping }) =>
        process.state !== 'ended' &&
        !isStopping &&
        textAt(roster, name).includes('"servesLeaf":"') &&
        certPem !== null &&
        new X509Certificate(certPem).verify(publicKey),
    );
    trace.check(
      'an old CA stays trusted for as long as it may be needed',
      wronged === undefined || this.#mayGo(pem),
      `${wronged?.name ?? ''} still serves under one that was dropped`,
      isEdited ? 'the CA bundle was replaced' : this.#excuse,
    );
  }

  #mayGo(pem: string): boolean {
    const unusedMs = this.#cluster.scheduler.now - (this.#usedAt.get(pem) ?? -Infinity);
    return unusedMs > this.#lifetimes.retireAfterMs - impreciseMs || !this.#isValid(pem);
  }

  #isValid(pem: string): boolean {
    return Date.parse(new X509Certificate(pem).validTo) > this.#cluster.api.nowMs() + impreciseMs;
  }

  /** The waits of a rotation count from times in the Secret, which may be from before the jump or the restore. */
  get #excuse(): Excuse | null {
    const { invariants, scheduler } = this.#cluster;
    const since = scheduler.now - this.#lifetimes.retireAfterMs;
    return excuseAmong({
      'the clock of an API server has jumped': invariants.jumpMsAt(since) > 0,
      'etcd was restored': invariants.restoredAt > since - this.#lifetimes.retireAfterMs,
    });
  }

  get #lifetimes() {
    return this.#cluster.replicas[0]!.lifetimes;
  }
}

/** lockwarden replaces such a Secret as if it were lost. */
function isDamaged(secret: unknown, nowMs: number): boolean {
  return parseCaSecret(objectAt(secret, 'data'), nowMs).kind !== 'state';
}

function authoritiesIn(secret: unknown, ...keys: readonly string[]): readonly string[] {
  return keys.flatMap((key) => pemsIn(atob(textAt(secret, 'data', key))));
}

function trustedBy(configuration: unknown): readonly string[] {
  const [webhook] = listAt(configuration, 'webhooks');
  return pemsIn(atob(textAt(webhook, 'clientConfig', 'caBundle')));
}

function lacking(before: readonly string[], after: readonly string[]): readonly string[] {
  return before.filter((pem) => !after.includes(pem));
}
