/** `lockwarden review --live` with real read APIs, reached directly and through a port-forward. */
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { createRequire } from 'node:module';
import { connect, type AddressInfo } from 'node:net';
import type { EventEmitter } from 'node:stream';
import { json } from 'node:stream/consumers';
import { pino } from 'pino';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import type { ReviewCommandOptions } from '../../../../src/commands/review/options.ts';
import { runReviewShowCommand } from '../../../../src/commands/review/show.ts';
import { newWritesIn } from '../../../../src/extras/read-api/source.ts';
import { systemClock } from '../../../../src/runtime/clock.ts';
import { ReadApi } from '../../../../src/extras/read-api/replica/read-api.ts';
import type { ReadQuery } from '../../../../src/extras/read-api/replica/query.ts';
import { savedViolationsIn } from '../../../../src/features/summary/saved.ts';
import { emptySummary } from '../../../../src/features/summary/summary.ts';
import { RecentRejectionsStore } from '../../../../src/webhook/log/recent-rejections.ts';
import { kubeconfigText } from '../../../support/kube-client/fake-api-server.ts';
import { startFakeCluster, type FakeCluster } from '../../../support/extras/read-api/read-api-cluster.ts';
import { recordOf, report } from '../../webhook/log/support/reports.ts';
import { issueServingCertificate } from '../../../support/serving-certificate.ts';
import { fakeIo, follow, list, run, sources, tempFile } from '../../../support/commands/review.ts';
import { patience } from '../../../support/patience.ts';
import { ReadApiMetrics } from '../../../../src/extras/read-api/replica/metrics.ts';
import { Metrics } from '../../../../src/webhook/metrics/metrics.ts';

const serverName = 'lockwarden.lockwarden-system.svc';
const request = { hosts: [serverName], nowMs: Date.now(), validityMs: 3_600_000, backdateMs: 60_000 };
const certificate = await issueServingCertificate(request);
const otherCertificate = await issueServingCertificate(request);

let cluster: FakeCluster;
let replica: Awaited<ReturnType<typeof startReplica>>;
let options: Partial<ReviewCommandOptions>;

beforeEach(async () => {
  cluster = await startFakeCluster(() => Date.now());
  onTestFinished(() => cluster.close());
  cluster.permissions.add('reader list rejections team').add('reader watch rejections team');
  replica = await startReplica();
});

async function startReplica(recent = new RecentRejectionsStore(), fixedPort = 0, more = {}) {
  const clock = systemClock();
  const metrics = new Metrics(clock);
  const api = new ReadApi({
    client: cluster.client,
    recent,
    clock,
    nowMs: () => Date.now(),
    sources: { replica: 'replica', locks: () => [], viewOf: () => null, ...more },
    metrics: new ReadApiMetrics(metrics.registry),
    connectionMetrics: metrics.webhook,
    log: pino({ enabled: false }),
  });
  const port = await api.listen(fixedPort, '127.0.0.1');
  api.reload(certificate);
  onTestFinished(() => api.close());
  return { port, recent, api };
}

describe('lockwarden review --live --server', () => {
  beforeEach(async () => {
    const caFile = tempFile(certificate.caPem);
    const tokenFile = tempFile(await cluster.mint('team:reader'));
    const server = `https://127.0.0.1:${replica.port}`;
    options = { live: true, namespace: 'team', server, serverName, caFile, tokenFile };
  });

  it('lists, filters and explains the records of one namespace', async () => {
    report(replica.recent, 'team', 'first');
    report(replica.recent, 'team', 'first', { count: 4 });
    report(replica.recent, 'other', 'hidden');
    const rejections = [recordOf('team', 'first', { count: 5 })];
    expect(await list(options)).toEqual({ rejections, uids: ['first'], leftOut: 0, err: '' });
    expect((await list({ ...options, lock: 'other' })).uids).toEqual([]);
    expect((await list({ ...options, since: '1h' })).uids).toEqual([]);
    const { io, written } = fakeIo();
    expect(await runReviewShowCommand({ ...sources, ...options, uid: 'firs', output: 'text' }, io)).toBe(0);
    expect(written.out).toContain('lease/orders in team: rejected, PrematureTakeover');
  });

  it('finds what only the summary has, and counts nothing twice', async () => {
    const ms = (clock: string): number => Date.parse(`2026-03-01T${clock}:00Z`);
    const rowAt = (namespace: string, uid: string, instance: string, clock: string) => {
      const time = new Date(ms(clock)).toISOString();
      const record = recordOf(namespace, uid, { instance, firstSeen: time, lastSeen: time });
      return { record, tally: [[ms(clock), ms(clock), 1]] as [number, number, number][] };
    };
    const [drained, kept] = [rowAt('team', 'drained', 'old', '01:00'), rowAt('team', 'kept', 'new', '02:00')];
    const violations = [drained, kept, rowAt('other', 'hidden', 'old', '01:00')];
    const saved = (query: ReadQuery) =>
      Promise.resolve(savedViolationsIn({ ...emptySummary(), violations }, query));
    const { port, recent } = await startReplica(undefined, 0, { saved });
    report(recent, 'team', 'kept', kept.record);
    const asked = { ...options, server: `https://127.0.0.1:${port}` };
    expect((await list(asked)).rejections).toEqual([drained.record, kept.record]);
    const { out } = await run({ ...asked, since: '2026-03-01 00:30Z', until: '01:30Z', output: 'table' });
    expect(out).toMatch(/^1 write broke a rule[^]*review show drained --live -n team --token-file /);
  });

  it('says that a replica with --leases-only has not checked a ConfigMap lock', async () => {
    const asked = { ...options, lock: 'configmap/team/old', since: '1h' };
    expect((await list(asked)).err).not.toContain('leases-only');
    const { port } = await startReplica(undefined, 0, { excludedKinds: ['ConfigMap', 'Endpoints'] });
    expect((await list({ ...asked, server: `https://127.0.0.1:${port}` })).err).toContain(
      'Not included: ConfigMap and Endpoints locks, because of the component leases-only',
    );
  });

  it('follows across a restart of the replica, and prints nothing twice', async () => {
    const { recent, api, port } = replica;
    report(recent, 'team', 'first');
    const printed = follow(options);
    await printed('first x1');
    report(recent, 'team', 'second');
    report(recent, 'team', 'first', { count: 6, lastSeen: '2026-03-01T03:13:00.000Z' });
    await printed('first x1', 'second x1', 'first x6');
    await api.close();
    await startReplica(recent, port);
    report(recent, 'team', 'third');
    await printed('first x1', 'second x1', 'first x6', 'third x1');
  });

  it('resumes a dropped replica without waiting for the next search', async () => {
    const { recent, api, port } = replica;
    let sleeps = 0;
    const sleep = async (_ms: number, signal?: AbortSignal) => {
      sleeps += 1;
      // The first sleep is the pause between searches. Five retries follow.
      if (sleeps === 6) await startReplica(recent, port);
      if ((sleeps === 1 || sleeps > 6) && signal?.aborted === false) await once(signal, 'abort');
    };
    report(recent, 'team', 'first');
    const printed = follow(options, { sleep });
    await printed('first x1');
    await api.close();
    report(recent, 'team', 'second');
    await printed('first x1', 'second x1');
  });

  it('reads all pages, and counts nothing twice if the connection ends between two', async () => {
    const { recent, api } = replica;
    for (let index = 0; index < 900; index += 1) report(recent, 'team', `r-${index}`, { count: 2 });
    const listPage = recent.list.bind(recent);
    let pages = 0;
    recent.list = (filter) => {
      if (++pages === 1) api.reload(certificate);
      return listPage(filter);
    };
    const { rejections } = await list({ ...options, limit: '1000' });
    expect(pages).toBe(3);
    expect(rejections.map(({ count }) => count)).toEqual(Array(900).fill(2));
  });

  it.each<[object, string]>([
    [{ serverName: 'other.example' }, 'does not match certificate'],
    [{ namespace: 'other' }, 'rejects: you cannot list resource "rejections"'],
    [{ namespace: 'other', follow: true }, 'rejects: you cannot watch resource "rejections"'],
    [{ namespace: undefined }, 'at the cluster scope'],
    [{ tokenFile: undefined }, '--live needs a token'],
    [{ files: ['a.log'] }, 'reads no logs: give neither files nor --cluster (`a.log` counts as a file)'],
  ])('fails with %o', (change, message) => expect(run({ ...options, ...change })).rejects.toThrow(message));

  it.each([false, true])('fails with a wrong CA, token or server (follow: %s)', async (isFollowing) => {
    const failure = (change: object) => expect(run({ ...options, follow: isFollowing, ...change })).rejects;
    await failure({ caFile: tempFile(otherCertificate.caPem) }).toThrow(
      /unable to verify|self-signed|issuer/,
    );
    await failure({ tokenFile: tempFile('a.b.c') }).toThrow('rejects: give a ServiceAccount');
    await failure({ server: `http://127.0.0.1:${replica.port}` }).toThrow('--server does not take');
    await failure({ server: `https://:secret@127.0.0.1:${replica.port}` }).toThrow(
      'take `https://…@127.0.0.1:',
    );
    await replica.api.close();
    await failure({}).toThrow('ECONNREFUSED');
  });
});

describe('lockwarden review --live', () => {
  // `ws` has no types.
  const require = createRequire(import.meta.url);
  const { WebSocketServer } = require('ws') as { WebSocketServer: new (options: object) => EventEmitter };
  let ready: Record<string, typeof replica>;
  let other: typeof replica;
  let mayForward: boolean;

  async function answer(incoming: IncomingMessage): Promise<object> {
    if (incoming.url === '/api/v1/namespaces/team/serviceaccounts/reader/token') {
      expect(await json(incoming)).toMatchObject({ spec: { audiences: ['lockwarden-review'] } });
      return { status: { token: await cluster.mint('team:reader') } };
    }
    if (incoming.url?.endsWith('/lockwarden') === true) {
      const service = { name: 'lockwarden', namespace: 'lockwarden-system' };
      return { webhooks: [{ clientConfig: { caBundle: btoa(certificate.caPem), service } }] };
    }
    const pods = Object.keys(ready).map((name) => ({
      metadata: { name, uid: `uid-${name}` },
      spec: { containers: [{ ports: [{ name: 'review', containerPort: 9445 }] }] },
      status: { conditions: [{ type: 'Ready', status: 'True' }] },
    }));
    return { items: [...pods, { metadata: { name: 'unready', uid: 'x' } }] };
  }

  /** Forwards a port as a kubelet does. */
  function forward(tunnel: EventEmitter & Pick<WebSocket, 'send' | 'close'>, { url = '' }): void {
    const [, pod] = /^\/api\/v1\/namespaces\/lockwarden-system\/pods\/(\w+)\/portforward\?ports=9445$/.exec(
      url,
    )!;
    const socket = connect(ready[pod!]!.port, '127.0.0.1');
    const send = (channel: number, bytes: Buffer) => tunnel.send(Buffer.concat([Buffer.of(channel), bytes]));
    // SOURCE: the first frame of each channel is the port, in two bytes
    for (const channel of [0, 1]) send(channel, Buffer.of(0, 0));
    tunnel
      .on('message', (data: Buffer) => socket.write(data.subarray(1)))
      .on('close', () => socket.destroy());
    socket.on('data', (bytes: Buffer) => send(0, bytes)).on('close', () => tunnel.close());
    socket.on('error', (error) => send(1, Buffer.from(error.message)));
  }

  beforeEach(async () => {
    mayForward = true;
    other = await startReplica();
    ready = { a: replica, b: other };
    report(replica.recent, 'team', 'from-a');
    report(other.recent, 'team', 'from-b');
    const server = createServer((incoming, response) => {
      void answer(incoming).then((body) => response.end(JSON.stringify(body)));
    });
    new WebSocketServer({
      server,
      handleProtocols: () => 'v4.channel.k8s.io',
      verifyClient: (_info: unknown, done: (isAllowed: boolean, status: number) => void) =>
        done(mayForward, 403),
    }).on('connection', forward);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
    const kubeconfig = tempFile(kubeconfigText(`http://127.0.0.1:${(server.address() as AddressInfo).port}`));
    options = { live: true, namespace: 'team', kubeconfig, serviceAccount: 'reader' };
  });

  it('asks each ready replica with the token of a ServiceAccount', async () => {
    const { uids, err } = await list(options);
    expect([uids.toSorted(), err]).toEqual([['from-a', 'from-b'], '']);
  });

  it('reports a replica that cannot be reached', async () => {
    await other.api.close();
    const { uids, err } = await list({ ...options, serviceAccount: 'team/reader' });
    expect(uids).toEqual(['from-a']);
    expect(err).toContain('lockwarden: left out: b cannot be read from: connect ECONNREFUSED');
  });

  it('stops following if port-forwards are forbidden', async () => {
    mayForward = false;
    await expect(run({ ...options, follow: true })).rejects.toThrow('`create` on `pods/portforward`');
  });

  it('warns once about a replica that cannot be followed, and keeps trying', async () => {
    other.api.reload(otherCertificate);
    const warnings: string[] = [];
    const printed = follow(options, { stderr: { write: (text) => warnings.push(text) } });
    await printed('from-a x1');
    await expect.poll(() => warnings, patience).not.toEqual([]);
    report(replica.recent, 'team', 'later');
    await printed('from-a x1', 'later x1');
    other.api.reload(certificate);
    await printed('from-a x1', 'later x1', 'from-b x1');
    expect(warnings).toEqual([expect.stringContaining('lockwarden: still trying: b cannot be read from')]);
  });

  it('fails if no replica is ready', async () => {
    ready = {};
    await expect(run(options)).rejects.toThrow('there is no pod of lockwarden that is ready');
  });

  it('follows replicas that become ready later', async () => {
    ready = { a: replica };
    const printed = follow(options);
    await printed('from-a x1');
    ready['b'] = other;
    await printed('from-a x1', 'from-b x1');
  });
});

describe('a record of the read API', () => {
  it('is dropped if it is invalid, and escaped otherwise', () => {
    for (const enforcement of [undefined, 'constructor', 'Deny', 1])
      expect(newWritesIn({ enforcement }, new Map())).toBeNull();
    const record = recordOf('team', 'a', { enforcement: 'Audit', holder: 'x\u001b[2J' });
    expect(newWritesIn(record, new Map())?.record).toEqual({
      ...record,
      holder: 'x\\u{1b}[2J',
    });
  });

  it('counts the new writes only, or all if the replica has restarted the group', () => {
    const counts = new Map<string, number>();
    const lastSeen = '2026-03-01T03:15:00.000Z';
    const entries = [1, 9, 9, 2].map((count) =>
      newWritesIn(recordOf('team', 'a', { count, lastSeen }), counts),
    );
    expect(entries.map((entry) => entry?.record.count)).toEqual([1, 8, undefined, 2]);
    expect(entries[1]).toMatchObject({
      atMs: Date.parse(lastSeen),
      record: { firstSeen: lastSeen, lastSeen },
    });
  });
});
