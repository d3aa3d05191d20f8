/** The size, rate and time limits of the read API, which serves locks and recent rejections. Each limit states its reason. */
import type { ConnectionLimits } from '../../webhook/https/limits.ts';

export type ReadApiLimits = Readonly<typeof readApiLimits>;

export const readApiLimits = {
  // LIMIT: a request's path and query, with the longest namespace, a continue token and all parameters, are below 1 KiB.
  targetLengthMax: 2_048,
  // LIMIT: a ServiceAccount token is 1 to 2 KiB, and Node accepts 16 KiB of headers in all.
  tokenLengthMax: 8_192,
  // LIMIT: the request rates for each connection and for all callers together. A client reads a few pages a second. The process must also
  // answer admission requests, so the read API gets a tenth of its time. Verifying a token takes 0.15 ms and a page of 500 rejections 1 ms;
  // a page of locks counts as ten requests.
  perConnection: { perSecond: 10, burst: 20 },
  allCallers: { perSecond: 50, burst: 100 },
  // LIMIT: a successful TokenReview or SubjectAccessReview is cached for this long, so that a revoked permission takes effect within 60 s,
  // also for open streams. The worst case adds up this cache time, `reauthorizeMs` plus one second until the stream's next check, and
  // `reviewTimeoutMs` for each of that check's two requests.
  allowedTtlMs: 20_000,
  // LIMIT: a denial is cached only briefly, so that a new permission takes effect soon, but a denied caller cannot cause a request to the
  // API server each time.
  deniedTtlMs: 5_000,
  // LIMIT: the maximum number of entries in each cache of TokenReview or SubjectAccessReview results. An entry takes a few hundred bytes.
  // INVARIANT: only responses of the API server are cached, and only for tokens that it has signed.
  cacheEntriesMax: 1_000,
  // LIMIT: few concurrent TokenReviews and SubjectAccessReviews are needed, because each takes only some milliseconds. More would only wait
  // in the queues of API Priority and Fairness.
  reviewsInFlightMax: 16,
  reviewTimeoutMs: 5_000,
  // LIMIT: the API server allows caching its token signing keys for an hour, but a removed key should stop working sooner.
  keysTtlMs: 300_000,
  // The minimum time between two early refreshes of the signing keys, which a token with an unknown key triggers.
  keysCooldownMs: 30_000,
  // LIMIT: few open watch streams are allowed, because each is checked every second and may be written to. A person needs only one.
  streamsMax: 32,
  streamsPerUserMax: 4,
  // LIMIT: a watch stream lasts about as long as a watch at the API server, and less than most tokens are valid.
  streamMs: 1_800_000,
  reauthorizeMs: 25_000,
  // LIMIT: an idle watch stream gets a bookmark this often, well within the 60 s after which load balancers drop a silent connection.
  heartbeatMs: 15_000,
  stalledMs: 10_000,
  // LIMIT: the queue of events for a slow watch client holds as many as the recent rejections that a replica keeps.
  queuedMax: 1_000,
};

export const readApiConnectionLimits: ConnectionLimits = {
  keepAliveTimeout: 30_000,
  headersTimeout: 5_000,
  requestTimeout: 10_000,
  handshakeTimeout: 5_000,
  connectionsCheckingInterval: 1_000,
  // LIMIT: the read API accepts twice as many connections as watch streams.
  connectionsMax: 64,
};
