/**
 * Tries the canary on every API server. It keeps a connection to each that it has met, and opens a new one in each round to meet others.
 * A connection on which an attempt has failed is kept, so the finding does not depend on the load balancer's next choice.
 */
import type { KubeClient } from '../../api-server/client.ts';
import { isKind, KubeError } from '../../api-server/errors.ts';
import { greet, type Greeting } from '../../api-server/greeting.ts';
import type { MonotonicClock } from '../../api-server/ports.ts';
import type { CanaryReading } from '../../stored/canary-lease.ts';
import { tryPath, type PathOutcome } from '../../stored/canary-path.ts';
import { serversMax } from './listed-servers.ts';
import { afterRound, isCoveredBy, isForgotten, looksAlike, newPath, type PathRecord } from './paths.ts';

export interface SurveyOptions {
  readonly connect: (address?: string) => KubeClient;
  readonly clock: MonotonicClock;
  readonly namespace: string;
}

export interface Round {
  readonly paths: readonly PathRecord[];
  readonly isAnyProven: boolean;
  /** The API servers that have just stopped answering, while another works. */
  readonly stalled: readonly string[];
}

interface Path {
  record: PathRecord;
  /** Null: the connection is lost, and the load balancer must lead to this server again. */
  client: KubeClient | null;
  /** The answer to a new connection, which saves asking again in the same round. */
  greeting: Greeting | null;
  outcome: PathOutcome;
}

/** LIMIT: new connections in a round that looks for a server: the first rounds, and those after a connection was lost. */
const searchWidth = 4;
const firstRounds = 3;
/**
 * LIMIT: new connections in each round while only one name is known, because several servers may have it. Two replicas then make 24 in
 * half a minute, which miss one of three servers once in 17,000 times.
 */
const namesakeWidth = 2;
/**
 * LIMIT: twice a minute, a round tries the listed addresses that were out of reach, and searches. Replicas that take turns at a round-robin
 * load balancer could otherwise get the same server each time.
 */
const roundsPerRetry = 8;

export class Survey {
  readonly #options: SurveyOptions;
  #paths: Path[] = [];
  #rounds = 0;
  #searchesUntil = firstRounds;
  #wasAnyProven = true;
  #listed: readonly string[] = [];

  constructor(options: SurveyOptions) {
    this.#options = options;
  }

  /** Makes the next round look for a server that another replica knows. */
  search(): void {
    this.#searchesUntil = Math.max(this.#searchesUntil, this.#rounds + 1);
  }

  /** Never rejects with a KubeError. @param listed the single addresses of the API servers */
  async round(reading: CanaryReading, listed: readonly string[], signal: AbortSignal): Promise<Round> {
    this.#keep(({ record: { address } }) => address === null || listed.includes(address));
    await this.#meet(listed, signal);
    const visit = async (path: Path) => ({ path, ...(await this.#visit(path, reading, signal)) });
    const visits = await Promise.all(this.#paths.map(visit));
    const isAnyProven = visits.some(({ outcome }) => outcome === 'proven');
    const stalled = visits.filter(({ path, outcome }) => outcome === 'stalled' && path.outcome !== outcome);
    for (const { path, greeting, outcome } of visits)
      Object.assign(path, { record: afterRound(path.record, greeting, outcome, isAnyProven), outcome });
    this.#keep(
      ({ record }, kept) => !isForgotten(record) && !kept.some((it) => isCoveredBy(record, it.record)),
    );
    this.#rounds += 1;
    this.#wasAnyProven = isAnyProven;
    return {
      paths: this.#paths.map(({ record }) => record),
      isAnyProven,
      stalled: isAnyProven ? stalled.map(({ path }) => path.record.name) : [],
    };
  }

  close(): void {
    this.#keep(() => false);
  }

  /** Opens new connections: through the load balancer, and to the listed addresses that have none. */
  async #meet(listed: readonly string[], signal: AbortSignal): Promise<void> {
    const isRetry = this.#rounds % roundsPerRetry === 0;
    const isMissing =
      isRetry || this.#rounds < this.#searchesUntil || this.#paths.some(({ client }) => client === null);
    const names = new Set(this.#paths.map(({ record }) => record.name));
    const mayBeNamesakes = names.size === 1 && this.#paths.every(({ record }) => record.address === null);
    const usualWidth = mayBeNamesakes ? namesakeWidth : 1;
    // While no API server works, more connections would only add to their load.
    const balanced = Array<null>(isMissing && this.#wasAnyProven ? searchWidth : usualWidth).fill(null);
    const direct = listed.filter(
      (address) =>
        !this.#paths.some(({ record }) => record.address === address) &&
        (isRetry || !this.#listed.includes(address)),
    );
    this.#listed = listed;
    const open = async (address: string | null) => {
      const client = this.#options.connect(address ?? undefined);
      return { address, client, greeting: await this.#greet(client, signal) };
    };
    for (const { address, client, greeting } of await Promise.all([...direct, ...balanced].map(open))) {
      if (typeof greeting === 'string') client.close();
      else this.#place(client, greeting, address, mayBeNamesakes);
    }
  }

  /**
   * A new connection takes the place of the one that it resembles, so each API server gets one attempt in a round. Only an attempt can tell
   * namesakes apart, so among them each connection gets one.
   */
  #place(client: KubeClient, greeting: Greeting, address: string | null, mayBeNamesakes: boolean): void {
    const resembles = ({ record, client: kept }: Path): boolean =>
      kept === null
        ? record.name === greeting.name
        : !mayBeNamesakes && looksAlike(record, greeting) && record.failures === 0;
    const isAskedDirectly = this.#paths.some(
      ({ record }) => record.address !== null && record.roundsUnmet === 0 && record.name === greeting.name,
    );
    const known = this.#paths.find((path) => path.record.address === address && resembles(path));
    // Beside a namesake that fails, the path that works is kept too: the new one may lead to the faulty server.
    const isNeedless =
      known === undefined
        ? this.#paths.length >= serversMax
        : known.client !== null &&
          this.#paths.some(({ record }) => record.failures > 0 && looksAlike(record, greeting));
    if (isNeedless || (address === null && isAskedDirectly)) client.close();
    else if (known === undefined)
      this.#paths.push({ record: newPath(greeting, address), client, greeting, outcome: 'unknown' });
    else {
      known.client?.close();
      Object.assign(known, { client, greeting });
    }
  }

  async #visit(path: Path, reading: CanaryReading, signal: AbortSignal) {
    const { client, record } = path;
    const greeting = path.greeting ?? (client === null ? 'unknown' : await this.#greet(client, signal));
    path.greeting = null;
    const isMet = typeof greeting !== 'string' && (record.address !== null || greeting.name === record.name);
    if (isMet && client !== null) {
      const dated = { ...reading, serverMs: greeting.dateMs };
      return { greeting, outcome: await tryPath(client, this.#options.namespace, dated, signal) };
    }
    if (record.address === null) {
      client?.close();
      path.client = null;
    }
    return { greeting: null, outcome: greeting === 'stalled' ? greeting : ('unknown' as const) };
  }

  #greet(client: KubeClient, signal: AbortSignal): Promise<Greeting | 'stalled' | 'unknown'> {
    return greet(client, this.#options.clock, signal).catch((error: unknown) => {
      if (!(error instanceof KubeError)) throw error;
      return isKind(error, 'timeout') ? 'stalled' : 'unknown';
    });
  }

  /** Closes the other paths. Those with a single address are asked first, then the older ones. */
  #keep(isKept: (path: Path, kept: readonly Path[]) => boolean): void {
    const kept: Path[] = [];
    const rank = ({ record }: Path): number => Number(record.address === null);
    for (const path of this.#paths.toSorted((a, b) => rank(a) - rank(b))) {
      if (isKept(path, kept)) kept.push(path);
      else path.client?.close();
    }
    this.#paths = kept;
  }
}
