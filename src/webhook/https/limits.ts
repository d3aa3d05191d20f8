/** The limits of the webhook's HTTPS server, each with its reason. */
import type { ServerOptions } from 'node:https';
import { reviewBytesMax } from '../judge/bounds.ts';

export type RequestLimits = Readonly<typeof requestLimits>;

const mebibyte = 1024 * 1024;

export const requestLimits = {
  bodyBytesMax: reviewBytesMax,
  // LIMIT: an API server sends a review in one go, and waits only two seconds for the whole call. So a slower body is a fault or an attack.
  bodyTimeoutMs: 5_000,
  // LIMIT: the deadline of a call, from its headers on. It may wait up to 800 ms in all for its key, for other replicas and for a pod.
  judgeTimeoutMs: 1_000,
  // LIMIT: the timeout in the webhook configuration. A later answer may find its caller gone.
  callerTimeoutMs: 2_000,
  // LIMIT: for the bodies that are being read or checked: four thousand typical reviews, and three of the largest. Further requests get 503
  // at once.
  apiServerBodies: { smallBytesMax: 64 * mebibyte, largeBytesMax: 64 * mebibyte },
  // LIMIT: a small body for each connection, so that unfinished calls cannot keep out those that API servers send without the key. And one
  // of the largest reviews.
  strangerBodies: { smallBytesMax: 64 * mebibyte, largeBytesMax: 24 * mebibyte },
  // How long the rest of a rejected body is discarded, so that the caller gets the error and not a connection reset.
  lingerMs: 1_000,
};

/** The timeouts of a server's connections, in milliseconds, and their greatest number. */
export type ConnectionLimits = ServerOptions & { readonly connectionsMax: number };

/**
 * LIMIT: this exceeds the 90 s for which API servers keep idle connections, so that lockwarden never closes first. That could fail a POST,
 * which Go does not retry.
 * SOURCE: https://github.com/kubernetes/apimachinery/blob/v0.36.3/pkg/util/net/http.go (SetTransportDefaults, http.DefaultTransport)
 */
const idleTimeoutMs = 120_000;

export const connectionLimits: ConnectionLimits = {
  keepAliveTimeout: idleTimeoutMs,
  // LIMIT: the header and request timeouts equal the idle timeout, because node:http also applies them to connections that have sent
  // nothing yet. Go may open a connection, send the request on another one, and keep the first for later. Slow headers gain an attacker
  // nothing over an idle connection. Bodies have a shorter limit (`bodyTimeoutMs`).
  // SOURCE: https://github.com/golang/go/blob/go1.26.0/src/net/http/transport.go (queueForDial)
  // SOURCE: https://github.com/nodejs/node/blob/v26.12.1/src/node_http_parser.cc (Initialize, ConnectionsList::Expired)
  headersTimeout: idleTimeoutMs,
  requestTimeout: idleTimeoutMs,
  // LIMIT: a TLS handshake needs only two round trips and a millisecond of work, and API servers give up on it after 10 s.
  handshakeTimeout: 10_000,
  connectionsCheckingInterval: 1_000,
  // LIMIT: the maximum number of connections to the webhook. By default an API server handles 200 writes at a time, each with one webhook
  // call, so five API servers need 1,000. A connection takes some 50 KiB.
  // SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/server/config.go (MaxMutatingRequestsInFlight)
  connectionsMax: 1_000,
};
