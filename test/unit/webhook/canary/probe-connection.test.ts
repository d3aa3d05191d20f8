import { beforeEach, expect, test } from 'vitest';

import { KubeError } from '../../../../src/kube-client/errors.ts';
import {
  clockSkewOf,
  fetchSeenHeartbeats,
  ProbeConnection,
  type CanaryAttempt,
} from '../../../../src/webhook/canary/probe-connection.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import { a, ApiServers, b, refuse, startMs } from './api-servers.ts';

let servers: ApiServers;
let connection: ProbeConnection;
const options = () => ({ clock: servers.time, namespace: 'own', signal: new AbortController().signal });
const proof: CanaryAttempt = () => Promise.resolve({ outcome: 'proven', dateMs: startMs, warnings: [] });

beforeEach(() => {
  servers = new ApiServers();
  connection = new ProbeConnection(servers.client, { ...options(), address: null });
});

test('a connection asks for its server’s name again after two minutes', async () => {
  const asked = [];
  for (const ms of [0, 119_999, 1]) {
    servers.time.advance(ms);
    expect(await connection.probe(proof)).toMatchObject({ outcome: 'proven', name: a });
    asked.push(servers.requests.length);
  }
  expect(asked).toEqual([1, 1, 2]);
});

test('a proof on a new connection assumes the likely name, and saves a request', async () => {
  expect(await connection.probe(proof, 'likely')).toMatchObject({ name: 'likely' });
  expect(servers.requests).toEqual([]);
});

test.for(['timeout', 'throttled'] as const)('only a timeout counts as a stall: %s', async (kind) => {
  const probed = await connection.probe(() => Promise.reject(new KubeError(kind, 'no')));
  expect(probed).toMatchObject({ outcome: { isStalled: kind === 'timeout' }, date: null });
});

test('the version of a Lease is 0 if it is missing, and null without an answer', async () => {
  expect(await connection.versionOf('lockwarden-canary')).toBe(2);
  expect(await connection.versionOf('missing')).toBe(0);
  servers.intercept = refuse;
  expect(await connection.versionOf('lockwarden-canary')).toBeNull();
});

test('the seen heartbeats leave out a server that does not answer, and no connection stays open', async () => {
  const client = {
    ...servers.client,
    request: (request) => servers.client.another!().request(request),
  } satisfies typeof servers.client;
  servers.intercept = (_, address) => address === b && refuse();
  expect(await fetchSeenHeartbeats(client, [a, b], options())).toEqual([null]);
  // Only those of `beforeEach` and of the read above remain.
  expect(servers.open.size).toBe(2);
});

test('clocks count as skewed only if they certainly differ by more than the tolerance', () => {
  const { toleranceMs } = builtInDefaults;
  const skewAt = (min: number) =>
    clockSkewOf([
      { min: -100, max: 0 },
      { min, max: min + 100 },
    ]);
  expect(skewAt(toleranceMs)).toBeNull();
  expect(skewAt(toleranceMs + 1)).toEqual({ min: toleranceMs + 1, max: toleranceMs + 201 });
});
