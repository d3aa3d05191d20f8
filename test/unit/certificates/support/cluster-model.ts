/**
 * A rotation of certificates: a Secret in the simulation's API server, the history of two webhook entries that API servers load late,
 * replicas, and a leader that may die after any write.
 *
 * At every moment, each API server must verify each replica's leaf, and no leaf may have expired. The exceptions are entries that somebody
 * else has overwritten, and entries from before a recovery in which no call could succeed anyway.
 */
import {
  caBundleOfState,
  offerInCaSecret,
  encodeCaSecretData,
  type CaSecretState,
} from '../../../../src/certificates/authority-state.ts';
import { isTrustedByAll, splitBundle } from '../../../../src/certificates/bundle.ts';
import { carryOutStep } from '../../../../src/certificates/carry-out.ts';
import type { LeafCertificate } from '../../../../src/certificates/certificate.ts';
import { chooseLeaf } from '../../../../src/certificates/choose-leaf.ts';
import { issueLeaf } from '../../../../src/certificates/leaf.ts';
import type { CertificateLifetimes } from '../../../../src/certificates/lifetimes.ts';
import {
  planRotation,
  type RotationAction,
  type RotationPlanInput,
  type RotationPlan,
  type RotationRequest,
} from '../../../../src/certificates/plan.ts';
import { parseCaSecret } from '../../../../src/certificates/read-authority.ts';
import { leafProblem } from '../../../../src/certificates/verify.ts';
import { objectAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import { ApiServer, type Caller } from '../../../simulation/api-server/api-server.ts';
import { collectionPath } from '../../../simulation/api-server/resources.ts';
import { hosts, second, t0 } from './rotation.ts';

/** A year in four minutes. */
export const quick: CertificateLifetimes = {
  caValidityMs: 240 * second,
  leafValidityMs: 60 * second,
  publishDwellMs: 4 * second,
  retireAfterMs: 12 * second,
  selfIssueBeforeMs: 10 * second,
};

/** What happens next. Times in milliseconds. */
export type Event =
  /** Time passes, and everybody does what is due; `stale`: the leader acts on what it read the last time. */
  | { readonly kind: 'tick'; readonly ms: number; readonly stale: boolean }
  /** The leader dies after that many more writes, and another one takes over. */
  | { readonly kind: 'crash'; readonly writes: number }
  | { readonly kind: 'restart'; readonly replica: number; readonly downMs: number }
  /** A replica sees no changes of Secret and entries for a while. */
  | { readonly kind: 'lag'; readonly replica: number; readonly ms: number }
  | { readonly kind: 'request'; readonly what: RotationRequest['what'] }
  /** Everything stands still while time passes. */
  | { readonly kind: 'jump'; readonly ms: number }
  | { readonly kind: 'loseSecret'; readonly how: 'deleted' | 'truncated' | 'restored' }
  /** Somebody overwrites an entry with nothing, or with what it was at first. */
  | { readonly kind: 'reset'; readonly entry: number; readonly to: 'nothing' | 'first' };

/** What a test may replace by something worse, to see that it would be noticed. */
export interface Parts {
  readonly plan: typeof planRotation;
  readonly carryOut: typeof carryOutStep;
  readonly chooseLeaf: typeof chooseLeaf;
}

interface Version {
  readonly bundles: readonly string[];
  readonly atMs: number;
  /** Whether each entry was last written by the leader. */
  readonly ours: readonly boolean[];
}

interface Replica {
  readonly name: string;
  served: LeafCertificate | null;
  downUntilMs: number;
  lagUntilMs: number;
  secret: Secret | null;
  bundles: readonly string[] | null;
  bundleSinceMs: number;
}

interface Secret {
  readonly version: string;
  readonly data: Readonly<Record<string, string>>;
}

const apiServers = [0, 1, 2];
const secretRef = { namespace: 'lockwarden-system', name: 'lockwarden-certs' };
const caller: Caller = { userInfo: { username: 'lockwarden' }, manager: 'lockwarden' };

export class ClusterModel {
  readonly #parts: Parts;
  readonly #strict: boolean;
  readonly #versions: Version[] = [];
  readonly #replicas: readonly Replica[];
  readonly #api = new ApiServer({ nowMs: () => this.nowMs });
  /** The first contents of the Secret. */
  #backup: Secret['data'] | null = null;
  nowMs = t0;
  #leader = 0;
  #leaderFrom = t0;
  #dieAfter: number | null = null;
  #seen: { bundles: string; sinceMs: number } | null = null;
  #lastFacts: { facts: RotationPlanInput; version: string | null } | null = null;
  #request: RotationRequest | null = null;
  /** Versions before this one are excused. */
  #floor = 0;
  /** How many handshakes of an API server and a replica were checked and not excused. */
  handshakes = 0;
  lastPlan: RotationPlan | null = null;

  /** `strict`: whether handshakes are checked; expired leaves are looked for in any case. */
  constructor(parts: Partial<Parts> = {}, strict = true) {
    this.#api.store({ kind: 'Namespace', metadata: { name: secretRef.namespace } });
    this.#strict = strict;
    this.#parts = {
      plan: planRotation,
      carryOut: carryOutStep,
      chooseLeaf: chooseLeaf,
      ...parts,
    };
    this.#replicas = ['a', 'b', 'c'].map((name) => ({
      name,
      served: null,
      downUntilMs: t0,
      lagUntilMs: t0,
      secret: null,
      bundles: null,
      bundleSinceMs: t0,
    }));
  }

  /** @throws Error that says what went wrong, when something did */
  async apply(event: Event): Promise<void> {
    switch (event.kind) {
      case 'tick':
        this.nowMs += event.ms;
        await this.#runAll(event.stale);
        return;
      case 'crash':
        this.#dieAfter = event.writes;
        return;
      case 'restart': {
        const replica = this.#replica(event.replica);
        replica.served = null;
        replica.bundles = null;
        replica.secret = null;
        replica.downUntilMs = this.nowMs + event.downMs;
        if (this.#leader === event.replica) this.#changeLeader();
        return;
      }
      case 'lag':
        this.#replica(event.replica).lagUntilMs = this.nowMs + event.ms;
        return;
      case 'request':
        this.#request = { token: `${event.what}-${this.nowMs}`, what: event.what };
        return;
      case 'jump':
        this.nowMs += event.ms;
        await this.#runAll(false);
        return;
      case 'loseSecret':
        this.#loseSecret(event.how);
        return;
      case 'reset': {
        const last = this.#versions.at(-1);
        if (last === undefined) return;
        const bundle = event.to === 'nothing' ? '' : (this.#versions[0]?.bundles[event.entry] ?? '');
        const replaced = <T>(all: readonly T[], one: T): readonly T[] =>
          all.map((each, index) => (index === event.entry ? one : each));
        this.#configure(replaced(last.bundles, bundle), replaced(last.ours, false));
      }
    }
  }

  /** Whether the rotation is at rest and every replica serves what every observer verifies. */
  isStable(): boolean {
    const bundles = this.#versions.at(-1)?.bundles ?? [];
    return (
      this.lastPlan?.phase === 'Stable' &&
      this.#replicas.every(
        ({ served }) => served !== null && bundles.every((each) => this.#problem(served, each) === null),
      )
    );
  }

  get #storedSecret(): JsonObject | null {
    return this.#api.etcd.get('Secret', secretRef.namespace, secretRef.name);
  }

  get #secret(): Secret | null {
    const stored = this.#storedSecret;
    if (stored === null) return null;
    return {
      version: textAt(stored, 'metadata', 'resourceVersion'),
      data: objectAt(stored, 'data') as Secret['data'],
    };
  }

  #replica(index: number): Replica {
    const replica = this.#replicas[index];
    if (replica === undefined) throw new Error(`no replica ${index}`);
    return replica;
  }

  async #runAll(stale: boolean): Promise<void> {
    for (const replica of this.#replicas) await this.#choose(replica);
    this.#check();
    await this.#lead(stale);
    this.#check();
    for (const replica of this.#replicas) await this.#choose(replica);
    this.#check();
  }

  async #choose(replica: Replica): Promise<void> {
    const { nowMs } = this;
    if (replica.downUntilMs > nowMs) return;
    if (replica.lagUntilMs <= nowMs || (replica.bundles === null && replica.secret === null)) {
      replica.secret = this.#secret;
      const bundles = this.#versions.at(-1)?.bundles ?? null;
      if (replica.bundles === null || JSON.stringify(replica.bundles) !== JSON.stringify(bundles)) {
        replica.bundles = bundles;
        replica.bundleSinceMs = nowMs;
      }
    }
    const { bundles, bundleSinceMs, served, secret } = replica;
    const facts = { bundles: bundles ?? [], bundleSinceMs, hosts, nowMs, replicas: [], lifetimes: quick };
    const offer = offerInCaSecret(parseCaSecret(secret?.data ?? {}, nowMs), nowMs);
    const { leaf, issuer } = this.#parts.chooseLeaf(offer, served, facts);
    replica.served = issuer === null ? leaf : await issueLeaf(issuer, offer.leaf?.intermediates ?? [], facts);
  }

  async #lead(stale: boolean): Promise<void> {
    const leader = this.#replica(this.#leader);
    if (leader.downUntilMs > this.nowMs) this.#changeLeader();
    if (this.#leaderFrom > this.nowMs) return;
    for (let round = 0; round < 6; round += 1) {
      const fresh = { facts: this.#facts(), version: this.#secret?.version ?? null };
      const { facts, version } = stale ? (this.#lastFacts ?? fresh) : fresh;
      this.#lastFacts = fresh;
      const planned = this.#parts.plan(facts);
      this.lastPlan = planned;
      for (const action of planned.actions) {
        if (this.#dieAfter === 0) {
          this.#changeLeader();
          return;
        }
        await this.#write(action, facts, version);
        if (this.#dieAfter !== null) this.#dieAfter -= 1;
      }
      if (planned.actions.length === 0 || stale) break;
    }
    // Whoever leads registers, once there is something to call.
    const { authority } = this.#facts();
    if (this.#versions.length === 0 && authority.kind === 'state' && leader.served !== null) {
      const bundle = caBundleOfState(authority.state, this.nowMs);
      this.#configure([bundle, bundle], [true, true]);
    }
  }

  #facts(): RotationPlanInput {
    const { nowMs } = this;
    const bundles = this.#versions.at(-1)?.bundles ?? [];
    const text = JSON.stringify(bundles);
    if (this.#seen?.bundles !== text) this.#seen = { bundles: text, sinceMs: nowMs };
    const authority = parseCaSecret(this.#secret?.data ?? {}, nowMs);
    const storedLeaf = authority.kind === 'state' ? authority.state.leaf?.certificate.fingerprint : undefined;
    // A replica with the stored leaf needs no CA besides those in the Secret. What one that lags needs is not known.
    const reportOf = (name: string, servesLeaf: string | null) => ({
      name,
      servesLeaf,
      ...(servesLeaf === storedLeaf && { needs: [] }),
    });
    return {
      nowMs,
      authority,
      bundles,
      bundleSinceMs: this.#seen.sinceMs,
      replicas: this.#replicas
        .filter(({ downUntilMs }) => downUntilMs <= nowMs)
        .map(({ name, served }) => reportOf(name, served?.certificate.fingerprint ?? null)),
      hosts,
      lifetimes: quick,
      request: this.#request,
    };
  }

  async #write(action: RotationAction, facts: RotationPlanInput, version: string | null): Promise<void> {
    if (action.writes === 'bundle') {
      // An entry at a time: the leader may die between two.
      const last = this.#versions.at(-1);
      if (last === undefined || JSON.stringify(last.bundles) !== JSON.stringify(facts.bundles)) return;
      const half = this.#dieAfter === 1;
      this.#configure(
        last.bundles.map((each, index) => (half && index === 1 ? each : action.bundle)),
        last.ours.map((each, index) => (half && index === 1 ? each : true)),
      );
      return;
    }
    const state = facts.authority.kind === 'state' ? facts.authority.state : null;
    const terms = { nowMs: this.nowMs, hosts, lifetimes: quick };
    const after = await this.#parts.carryOut(action, state, terms);
    if (!(await this.#writeSecret(encodeCaSecretData(after), version))) return;
    const recovery =
      action.serveAtOnce === true ||
      (action.kind === 'switch' && / would not have failed|no call can fail/.test(action.why));
    if (recovery) this.#floor = Number.POSITIVE_INFINITY;
    this.#settleFloor(after);
  }

  /** False if the Secret has been created, changed or deleted since it was read. */
  async #writeSecret(data: Secret['data'], version: string | null): Promise<boolean> {
    const path = collectionPath('Secret', secretRef.namespace);
    const body = { metadata: { ...secretRef, resourceVersion: version ?? undefined }, data };
    const { status } = await this.#api.handle(
      version === null
        ? { method: 'POST', path, body }
        : { method: 'PUT', path: `${path}/${secretRef.name}`, body },
      caller,
    );
    if (status >= 400) return false;
    this.#backup ??= data;
    return true;
  }

  #configure(bundles: readonly string[], ours: readonly boolean[]): void {
    this.#versions.push({ bundles, atMs: this.nowMs, ours });
    const reading = parseCaSecret(this.#secret?.data ?? {}, this.nowMs);
    if (reading.kind === 'state') this.#settleFloor(reading.state);
  }

  #settleFloor(state: CaSecretState): void {
    const bundles = this.#versions.at(-1)?.bundles;
    if (this.#floor !== Number.POSITIVE_INFINITY || bundles === undefined) return;
    if (isTrustedByAll(bundles, caBundleOfState(state, this.nowMs))) this.#floor = this.#versions.length - 1;
  }

  #changeLeader(): void {
    this.#dieAfter = null;
    this.#leader = (this.#leader + 1) % this.#replicas.length;
    this.#leaderFrom = this.nowMs + 2 * second;
    this.#seen = null;
    this.#lastFacts = null;
  }

  #loseSecret(how: 'deleted' | 'truncated' | 'restored'): void {
    const stored = this.#storedSecret;
    if (stored === null) return;
    const { etcd } = this.#api;
    const data = objectAt(stored, 'data');
    if (how === 'deleted') etcd.delete(stored);
    else if (how === 'restored') etcd.put({ ...stored, data: this.#backup ?? data });
    else etcd.put({ ...stored, data: { ...data, 'state.json': textAt(data, 'state.json').slice(0, 40) } });
  }

  /** What an API server believes the entries to be: it hears of a version within less than the wait of the protocol. */
  #view(server: number): number {
    return this.#versions.findLastIndex(({ atMs }, index) => {
      const part = ((index * 7919 + server * 1237) % 30) / 30;
      return atMs + part * (quick.publishDwellMs - 100) <= this.nowMs;
    });
  }

  #check(): void {
    for (const { name, served, downUntilMs } of this.#replicas) {
      if (served === null || downUntilMs > this.nowMs) continue;
      const late = leafProblem(served, null, { hosts, nowMs: this.nowMs });
      if (late !== null) throw new Error(`${name} serves at ${this.#age()}: ${late}`);
      for (const server of this.#strict ? apiServers : []) {
        const index = this.#view(server);
        const view = this.#versions[index];
        if (view === undefined || index < this.#floor) continue;
        view.bundles.forEach((bundle, entry) => {
          if (view.ours[entry] !== true) return;
          // All trusted CAs have expired, so no call could succeed.
          const trusted = splitBundle(bundle);
          if (trusted.length > 0 && trusted.every((each) => each.isExpiredAt(this.nowMs))) return;
          this.handshakes += 1;
          const problem = this.#problem(served, bundle);
          if (problem === null) return;
          throw new Error(
            `API server ${server} (version ${index}) meets ${name} at ${this.#age()}: ${problem}`,
          );
        });
      }
    }
  }

  #problem(served: LeafCertificate, bundlePem: string): string | null {
    return leafProblem(served, bundlePem, { hosts, nowMs: this.nowMs });
  }

  #age(): string {
    return `${(this.nowMs - t0) / second} s`;
  }
}
