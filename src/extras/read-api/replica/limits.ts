/** The read API's limits on size, rate and time. */
import type { ConnectionLimits } from '../../../webhook/https/limits.ts';

export type ReadApiLimits = Readonly<typeof readApiLimits>;

export const readApiLimits = {
  // LIMIT: a request's path and query, with the longest namespace, a continue token and all parameters, are below 1 KiB.
  targetLengthMax: 2_048,
  // LIMIT: a ServiceAccount token is 1 to 2 KiB, and Node accepts 16 KiB of headers in all.
  tokenLengthMax: 8_192,
  // LIMIT: a client reads a few pages a second. The process must also answer admission requests, so the read API gets a tenth of its time.
  // Verifying a token takes 0.15 ms and a page of 500 rejections 1 ms; a page of locks counts as ten requests.
  perConnection: { perSecond: 10, burst: 20 },
  allCallers: { perSecond: 50, burst: 100 },
  // LIMIT: a revoked permission takes effect within 60 s, also for open streams. The worst case adds up this time, `reauthorizeMs` plus one
  // second until the stream's next check, and `reviewTimeoutMs` for each of that check's two requests.
  allowedTtlMs: 20_000,
  // LIMIT: a new permission takes effect soon, but a denied caller cannot cause a request to the API server each time.
  deniedTtlMs: 5_000,
  // LIMIT: an entry takes a few hundred bytes. INVARIANT: only responses of the API server are cached, and only for tokens that it has
  // signed.
  cacheEntriesMax: 1_000,
  // LIMIT: a review takes only some milliseconds. More would only wait in the queues of API Priority and Fairness.
  reviewsInFlightMax: 16,
  reviewTimeoutMs: 5_000,
  // LIMIT: the API server allows caching its token signing keys for an hour, but a removed key should stop working sooner.
  keysTtlMs: 300_000,
  // Between two early refreshes, which a token with an unknown key triggers.
  keysCooldownMs: 30_000,
  // LIMIT: each stream is checked every second and may be written to. A person needs only one.
  streamsMax: 32,
  streamsPerUserMax: 4,
  // LIMIT: about as long as a watch at the API server, and less than most tokens are valid.
  streamMs: 1_800_000,
  reauthorizeMs: 25_000,
  // LIMIT: an idle stream gets a bookmark this often, well within the 60 s after which load balancers drop a silent connection.
  heartbeatMs: 15_000,
  stalledMs: 10_000,
  // LIMIT: for a slow client, as many events as a replica keeps recent rejections.
  queuedMax: 1_000,
};

export const readApiConnectionLimits: ConnectionLimits = {
  keepAliveTimeout: 30_000,
  headersTimeout: 5_000,
  requestTimeout: 10_000,
  handshakeTimeout: 5_000,
  connectionsCheckingInterval: 1_000,
  // LIMIT: twice as many as streams.
  connectionsMax: 64,
};
