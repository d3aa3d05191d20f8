import { appendFile, rename, writeFile } from 'node:fs/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { failure, kubeconfigText, startFakeApiServer } from '../../../support/kube-client/fake-api-server.ts';
import { follow, list, run, tempFile } from '../../../support/commands/review.ts';
import { at, rejectionLine } from '../../../support/inspect/log-lines.ts';
import { cases } from '../../../support/effort.ts';

const first = rejectionLine('03:01:00', { reviewUid: 'first' });
const second = rejectionLine('03:02:00', { reviewUid: 'second' });

describe('lockwarden review', () => {
  it('merges logs by time, shows each rejection once, and counts truncated lines', async () => {
    const files = [tempFile(second, 'another program', first.slice(0, 99)), '-'];
    const { out, err } = await run({ files, output: 'table' }, [first, second], { columns: 120 });
    expect(out.split('\n').slice(2, 6)).toEqual([
      'TIME                  LOCK               WHO             REASON             OUTCOME   COUNT',
      '2026-03-01T03:01:00Z  lease/team/orders  team/candidate  PrematureTakeover  rejected  1',
      '2026-03-01T03:02:00Z  lease/team/orders  team/candidate  PrematureTakeover  rejected  1',
      '',
    ]);
    expect(err).toBe('lockwarden: 1 of 5 lines cut short or incomplete: those records are missing\n');
    expect((await run({ output: 'wide' }, [first])).out).toMatch(/ first\n\n/);
  });

  it.each([
    [{ reason: 'PrematureTakover' }, 'did you mean `PrematureTakeover`?'],
    [{ reason: 'U99' }, 'knows no reason `U99`'],
    [{ lock: 'orders-*' }, 'no lock can have the name `orders-*`'],
    [{ lock: 'lease/Orders' }, 'no lock can have the name `Orders`'],
    [{ lock: 'laese/orders' }, 'did you mean `lease`?'],
    [{ namespace: 'lockwarden-system' }, 'leave out -n'],
    [{ namespace: 'Team' }, 'give the name of a namespace'],
    [{ holder: '' }, '--holder is empty'],
    [{ since: '0d' }, '--since does not take'],
    [{ failOn: 'deny' }, 'did you mean `Deny`?'],
  ])('%o can match nothing, and so is wrong usage beside --fail-on', (filter, advice) =>
    expect(run({ failOn: 'Deny', ...filter }, [first])).rejects.toMatchObject({
      code: 'UsageInvalid',
      message: expect.stringContaining(advice) as string,
    }),
  );

  it('adds a summary to the first rejection of the same replica', async () => {
    const summary = rejectionLine('03:01:01', { reviewUid: 'first', count: 41, lastSeen: at('03:02:00') });
    const other = rejectionLine('03:01:00', { reviewUid: 'first', instance: 'replica-1' });
    expect((await list({}, [summary, first, other])).rejections).toMatchObject([
      { firstSeen: at('03:01:00'), lastSeen: at('03:02:00'), count: 42 },
      { instance: 'replica-1', count: 1 },
    ]);
  });

  it.each([
    [{}, ['first', 'new'], 0],
    [{ limit: '1' }, ['new'], 1],
    [{ since: '1h' }, ['new'], 0],
    [{ namespace: 'team' }, ['first'], 0],
    [{ lock: 'orders' }, ['first', 'new'], 0],
    [{ lock: 'lease/orders' }, ['first', 'new'], 0],
    [{ lock: 'cm/orders' }, [], 0],
    [{ reason: 'u15' }, ['first', 'new'], 0],
    [{ reason: 'prematuretakeover' }, ['first', 'new'], 0],
    [{ reason: 'U16' }, [], 0],
    [{ holder: 'a-0' }, ['first'], 0],
    [{ holder: 'b-0' }, ['first', 'new'], 0],
  ])('filters by %o', async (options, uids, leftOut) => {
    const recent = rejectionLine('', {
      time: new Date(),
      reviewUid: 'new',
      namespace: 'other',
      holder: 'c-0',
    });
    expect(await list(options, [first, recent])).toMatchObject({ uids, leftOut });
  });

  it('says that its input is empty, and succeeds unless another file is wrong', async () => {
    expect(await run({ output: 'table' }, [])).toEqual({
      out: expect.stringMatching(/^Not known: the period was not seen/) as string,
      err: 'lockwarden: standard input is empty\n',
    });
    expect((await list({ files: [tempFile()] }, [])).rejections).toEqual([]);
    await expect(run({ files: ['-', tempFile('text')] }, [])).rejects.toThrow('looks like plain text');
  });

  it('explains an empty result', async () => {
    const ready = JSON.stringify({ level: 'info', time: at('03:00:00'), msg: 'lockwarden is ready' });
    expect((await run({ output: 'table' }, [ready])).out).toContain('Seen: no period, only single records.');
    const misspelled = await run({ output: 'table', reason: 'PrematureTakover ' }, [ready, first, second]);
    expect(misspelled.out).toMatch(/^No rejection matches, of 2 that were found\.\n/);
    expect(misspelled.err).toContain('did you mean `PrematureTakeover`?');
    await expect(run({}, ['x'])).rejects.toThrow('it looks like plain text');
    await expect(run({}, [rejectionLine('03:00:00', { name: 7 })])).rejects.toThrow('records are incomplete');
  });

  it.each([
    [{}, 'there is no log to read'],
    [{ files: ['missing.log'] }, 'there is no such file'],
    [{ files: [import.meta.dirname] }, 'it is a folder'],
    [{ files: ['12:00'], cluster: true, kubeconfig: 'missing' }, 'not both (`12:00` counts as a file)'],
    [{ holder: '' }, '--holder is empty'],
    [{ since: 'yesterday' }, '--since does not take'],
    [{ limit: '0' }, '--limit does not take'],
    [{ lock: 'a/b/c' }, 'names no lock'],
  ])('rejects %o', (options, message) => expect(run(options)).rejects.toThrow(message));

  it('keeps unknown keys in YAML', async () => {
    const { out } = await run({ output: 'yaml' }, [rejectionLine('03:01:00', { fromTheFuture: [1] })]);
    expect(parse(out)).toMatchObject({ rejections: [{ fromTheFuture: [1], count: 1 }], leftOut: 0 });
  });

  it('writes CSV without formulas', async () => {
    const hostile = { holder: '=cmd|x', wouldBeHolder: '"@a",b', pod: ' +1', requester: '-2' };
    const [header, row] = (await run({ output: 'csv' }, [rejectionLine('03:01:00', hostile)])).out.split(
      '\r\n',
    );
    expect(header).toMatch(/^firstSeen,lastSeen,count,/);
    expect(row).toContain(`"'=cmd|x","'""@a"",b","'-2","' +1"`);
  });

  it.each([false, true])('colours on a terminal only, and escapes control codes (-f: %s)', async (follow) => {
    const lines = [rejectionLine('03:01:00', { requester: '\u001b]0;owned\u0007' })];
    const print = async (terminal = {}) => (await run({ output: 'table', follow }, lines, terminal)).out;
    expect(await print()).toContain('\\u{1b}]0;owned\\u{7}');
    expect(await print()).not.toContain('\u001b');
    expect(await print({ isTTY: true })).toMatch(/\u001b\[31mrejected\u001b\[39m/);
    expect(await print({ isTTY: true, env: { NO_COLOR: '1' } })).toBe(await print());
  });

  it('keeps the newest of many unordered lines', async () => {
    const count = cases(10_000, 100_000);
    const numbers = Array.from({ length: count }, (_, index) => (index * 7) % count);
    const lines = numbers.map((n) => rejectionLine('', { time: new Date(n * 1_000), reviewUid: String(n) }));
    const expected = {
      uids: [3, 2, 1].map((back) => String(count - back)),
      leftOut: count - 3,
      err: `lockwarden: ${count - 3} more are left out: --limit, --since\n`,
    };
    expect(await list({ limit: '3' }, lines)).toMatchObject(expected);
  });
});

describe('lockwarden review -f', () => {
  it('follows a file as it grows and is replaced', async () => {
    const path = tempFile(first);
    const printed = follow({ files: [path] });
    await printed('first x1');
    await appendFile(path, `${second}\n${first}\n`);
    await printed('first x1', 'second x1');
    await rename(path, `${path}.1`);
    await writeFile(path, `${rejectionLine('03:03:00', { reviewUid: 'third' })}\n`);
    await printed('first x1', 'second x1', 'third x1');
  });
});

describe('lockwarden review --cluster', () => {
  const pods = '/api/v1/namespaces/lockwarden-system/pods';
  const selector = 'app.kubernetes.io/name=lockwarden,app.kubernetes.io/component=webhook';
  const stamped = (line: string): string => `2026-03-01T03:12:03.123456789Z ${line}\n`;

  /** A cluster whose pods have these restart counts. `log` waits for the next request for a pod's log. */
  async function startCluster(restarts: Record<string, number>) {
    const server = await startFakeApiServer();
    onTestFinished(() => server.close());
    const items = Object.entries(restarts).map(([name, restartCount]) => ({
      metadata: { name, uid: `uid-${name}` },
      spec: { containers: [{ name: 'sidecar' }, { name: 'lockwarden' }] },
      status: { containerStatuses: [{ name: 'lockwarden', restartCount }] },
    }));
    const pending: Awaited<ReturnType<typeof server.next>>[] = [];
    async function log(pod: string) {
      for (;;) {
        const index = pending.findIndex(({ url }) => url.pathname === `${pods}/${pod}/log`);
        if (index >= 0) return pending.splice(index, 1)[0]!;
        const request = await server.next();
        if (request.url.pathname === pods && request.url.searchParams.get('labelSelector') === selector)
          request.reply(200, { items });
        else if (request.url.pathname.includes('/configmaps/')) request.reply(404, failure(404, 'NotFound'));
        else if (request.url.pathname === '/version') request.reply(200, {});
        else pending.push(request);
      }
    }
    return { log, options: { cluster: true, kubeconfig: tempFile(kubeconfigText(server.url)) } };
  }

  it('reads all replicas, and reports one that cannot be read', async () => {
    const { log, options } = await startCluster({ a: 0, b: 0 });
    const running = list({ ...options, since: '2026-03-01T04:00+01:00' });
    const request = await log('a');
    expect(request.url.search).toBe(
      '?timestamps=true&container=lockwarden&sinceTime=2026-03-01T03%3A00%3A00.000Z',
    );
    request.reply(200, stamped(rejectionLine('x', { time: new Date() })));
    (await log('b')).reply(400, failure(400, 'BadRequest', 'container is waiting to start'));
    expect((await running).uids).toEqual(['review-x']);
    expect((await running).err).toContain('the log of b is left out');
  });

  it('gives a next step if no log can be read', async () => {
    const { log, options } = await startCluster({ a: 0 });
    const running = list(options);
    (await log('a')).reply(400, failure(400, 'BadRequest', 'container is waiting to start'));
    await expect(running).rejects.toThrow('waiting to start; run `lockwarden status`');
  });

  it('reads the log from before a restart', async () => {
    const { log, options } = await startCluster({ a: 1, b: 0 });
    const running = list(options);
    for (const pod of ['a', 'a', 'b']) {
      const request = await log(pod);
      const reviewUid = `${pod} ${request.url.searchParams.has('previous')}`;
      request.reply(200, stamped(rejectionLine('03:00:00', { reviewUid })));
    }
    expect((await running).uids.toSorted()).toEqual(['a false', 'a true', 'b false']);
  });

  it.each([false, true])('fails if there is no pod (-f: %s)', async (follow) => {
    const { log, options } = await startCluster({});
    void log('a');
    const message = 'there is no pod of lockwarden in the namespace `lockwarden-system`';
    await expect(run({ ...options, follow })).rejects.toThrow(message);
  });

  it.each([false, true])('fails if a log is forbidden, while another is open (-f: %s)', async (follow) => {
    const { log, options } = await startCluster({ a: 0, b: 0 });
    const running = run({ ...options, follow });
    (await log('a')).stream();
    (await log('b')).reply(403, failure(403, 'Forbidden', 'pods/log is forbidden'));
    await expect(running).rejects.toThrow('forbidden');
  });

  it('follows past errors, a deleted pod and a broken stream, and prints no line twice', async () => {
    const { log, options } = await startCluster({ a: 0, b: 0 });
    const printed = follow(options);
    (await log('b')).reply(404, failure(404, 'NotFound'));
    (await log('a')).reply(400, failure(400, 'BadRequest'));
    (await log('a')).reply(500, failure(500, 'InternalError'));
    const request = await log('a');
    expect(request.url.searchParams.get('follow')).toBe('true');
    request.stream().send(stamped(first));
    await printed('first x1');
    request.destroy();
    const resumed = await log('a');
    expect(resumed.url.searchParams.get('sinceTime')).toBe('2026-03-01T03:12:03.123456789Z');
    resumed.stream().send(stamped(first) + stamped(second));
    await printed('first x1', 'second x1');
  });
});
