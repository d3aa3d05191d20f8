/** `lockwarden preflight` as it is called: files good and bad, formats, exit codes, and API servers that say no. */
import { execFile } from 'node:child_process';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { preflight, type PreflightOptions } from '../../../src/cli/preflight/preflight.ts';
import {
  failure,
  kubeconfigText,
  startFakeApiServer,
  type Asked,
  type FakeApiServer,
} from '../../api-server/support/fake-api-server.ts';
import { writesOf } from '../../support/recordings.ts';
import { eventOf, eventsOf, linesOf } from '../../history/support/audit-events.ts';
import { aRenewalOf, theftInsteadOf } from '../../history/support/looked.ts';
import { temporaryFiles } from '../support/files.ts';
import { resultOf, type Result, type Surroundings } from '../support/io.ts';

const { folder, fileOf } = temporaryFiles();

function run(options: Partial<PreflightOptions>, surroundings?: Surroundings): Promise<Result> {
  const defaults = { for: '1m', output: 'table', lockwardenNamespace: 'lockwarden-system' } as const;
  return resultOf((io) => preflight({ ...defaults, ...options }, io), surroundings);
}

function robbed(): string {
  const writes = writesOf('go-lease');
  const at = aRenewalOf(writes);
  return linesOf([...writes.slice(0, at), theftInsteadOf(writes[at]!)].map(eventOf));
}

const honest = linesOf(eventsOf('go-lease'));

describe('lockwarden preflight --audit-log', () => {
  it('ends with 0 where nothing would be denied', async () => {
    const { exitCode, text } = await run({ auditLog: fileOf(honest) });
    expect(exitCode).toBe(0);
    expect(text).toMatch(
      /^Start with the defaults: nothing that was seen would be denied, 2 changes of holder/,
    );
    expect(text).toMatch(/lease\/el-go-lease-453f\/lock +b-0 +client-go +6s +1s +in step +2 +fine/);
    expect(text).toContain('judged by the built-in defaults');
  });

  it('ends with 3 where something would be, and says what, who, and what to do', async () => {
    const { exitCode, text } = await run({ auditLog: fileOf(robbed()) });
    expect(exitCode).toBe(3);
    expect(text).toMatch(
      /^Start with the audit-only component \(manifests\/components\/audit-only\): 1 lock/,
    );
    expect(text).toContain('denied once, at 2026-11-22T');
    expect(text).toContain('by eve:');
    expect(text).toContain('[lockwarden U15 PrematureTakeover, built-in defaults]');
    expect(text).toContain('kind: ClusterLockPolicy');
  });

  it('reads standard input', async () => {
    const { exitCode, text } = await run({ auditLog: '-' }, { input: robbed() });
    expect(exitCode).toBe(3);
    expect(text).toContain('of standard input');
  });

  it('says the same as JSON and as YAML', async () => {
    const auditLog = fileOf(robbed());
    const json: unknown = JSON.parse((await run({ auditLog, output: 'json' })).text);
    expect(json).toMatchObject({
      conclusion: { startWith: 'audit-only', denied: 1 },
      locks: [{ denied: 1 }],
    });
    expect(parse((await run({ auditLog, output: 'yaml' })).text)).toEqual(json);
  });

  it.each([
    ['robbed', robbed, ['preflight', 'preflight-el-go-lease-453f'], 'audit: PrematureTakeover'],
    ['honest', () => honest, ['preflight', 'preflight-strict-el-go-lease-453f'], 'deny: PrematureTakeover'],
  ])('writes policies for a %s cluster with tests that pass', async (_, log, names, expected) => {
    const auditLog = fileOf(log());
    const root = process.cwd();
    process.chdir(folder);
    onTestFinished(() => process.chdir(root));
    const { text } = await run({ auditLog, output: 'policies' });
    const written = 'lockwarden-policies';
    expect(text).toContain(`lockwarden test ${written}\n`);
    const policies = parseAllDocuments(await readFile(join(written, 'policy.yaml'), 'utf8'));
    expect(policies.map((each) => each.getIn(['metadata', 'name']))).toEqual(names);
    expect(await readFile(join(written, 'suite.locktest.yaml'), 'utf8')).toContain(expected);
    // Rejects where a test fails.
    await promisify(execFile)(process.execPath, [join(root, 'bin/lockwarden.js'), 'test', written]);
    await expect(run({ auditLog, output: 'policies' })).rejects.toThrow('exists: delete or rename it');
    await rm(written, { recursive: true });
  });

  it('shows more columns when it is told to, and colours on a terminal only', async () => {
    const auditLog = fileOf(honest);
    const wide = await run({ auditLog, output: 'wide' });
    expect(wide.text).toContain('LONGEST GAP');
    expect(wide.text).toContain('profile: Strict');
    expect(wide.text).not.toContain('\u001b');
    const terminal = await run({ auditLog }, { terminal: true });
    expect(terminal.text).toContain('\u001b[32m');
    expect(terminal.errors).toContain('looking at locks');
    const plain = await run({ auditLog }, { terminal: true, env: { NO_COLOR: '1' } });
    expect(plain.text).not.toContain('\u001b');
  });

  it('looks at one namespace when it is told to', async () => {
    const auditLog = fileOf(robbed());
    const { exitCode, text } = await run({ auditLog, namespace: 'another' });
    expect(exitCode).toBe(0);
    expect(text).toContain('the audit log holds no write to a lock in the namespace another');
  });

  it('leaves out what is cut, foreign, or no JSON at all, and says so', async () => {
    const pod = JSON.stringify({ kind: 'Pod', apiVersion: 'v1' });
    const content = `${pod}\n# a comment\n\n${robbed()}${honest.slice(0, 300)}`;
    const { exitCode, text } = await run({ auditLog: fileOf(content) });
    expect(exitCode).toBe(3);
    expect(text).toContain('2 lines are no audit events, and left out');
    expect(text).toContain('the last line of a file is cut, and left out');
  });

  it('says at which level writes must be recorded', async () => {
    const withoutObjects = { level: 'Metadata', requestObject: undefined, responseObject: undefined };
    const atMetadata = eventsOf('go-lease').map((event) => ({ ...event, ...withoutObjects }));
    await expect(run({ auditLog: fileOf(linesOf(atMetadata)) })).rejects.toMatchObject({
      code: 'StorageFailed',
      message: expect.stringMatching(
        /without their objects \(\d+ of leases at Metadata\).*RequestResponse/,
      ) as string,
    });
    const mixed = linesOf([...atMetadata.slice(0, 2), ...eventsOf('python-lease')]);
    const { exitCode, text } = await run({ auditLog: fileOf(mixed) });
    expect(exitCode).toBe(0);
    expect(text).toContain('writes were recorded without what could be judged (1 of leases at Metadata)');
  });

  it.each([
    ['is empty', ''],
    ['holds no audit events: it looks like plain text', 'x\ny\n'],
    ['is compressed and cut short', Buffer.from([0x1f, 0x8b, 0x08, 0x00, 0x0a, 0x01, 0x02])],
  ])('that %s is told in a sentence', async (why, content) => {
    await expect(run({ auditLog: fileOf(content) })).rejects.toMatchObject({
      code: 'StorageFailed',
      message: expect.stringContaining(why) as string,
    });
  });

  it('that is not there, or is a folder, is told in a sentence', async () => {
    const missing = { code: 'StorageFailed', message: expect.stringContaining('no such file') as string };
    await expect(run({ auditLog: join(folder, 'missing') })).rejects.toMatchObject(missing);
    const isFolder = { code: 'StorageFailed', message: expect.stringContaining('it is a folder') as string };
    await expect(run({ auditLog: folder })).rejects.toMatchObject(isFolder);
  });

  it('prints what others wrote so that it cannot reach the terminal', async () => {
    const text = robbed().replaceAll('thief-0', 'thief\\u001b[31m');
    const { text: printed } = await run({ auditLog: fileOf(text) });
    expect(printed).not.toContain('\u001b');
    expect(printed).toContain('thief\\u{1b}[31m');
  });
});

describe('lockwarden preflight on a cluster', () => {
  const kubeconfigFor = (server: string): string => fileOf(kubeconfigText(server));

  /** Answers by path until it is closed. */
  async function serve(answer: (asked: Asked) => void): Promise<FakeApiServer> {
    const server = await startFakeApiServer();
    void (async () => {
      for (;;) answer(await server.next());
    })();
    return server;
  }

  const list = (items: readonly unknown[] = []): object => ({ metadata: { resourceVersion: '1' }, items });
  const forbidden = ({ url }: Asked, verb = 'list'): object => {
    const [, resource = ''] = /([^/]+)$/.exec(url.pathname) ?? [];
    const said = `${resource} is forbidden: User "eve" cannot ${verb} resource "${resource}" in API group ""`;
    return failure(403, 'Forbidden', `${said} at the cluster scope`);
  };

  it('sees nothing, and says so, where there are no locks', async () => {
    const enough = Promise.withResolvers<undefined>();
    const watched = new Set<string>();
    const server = await serve((asked) => {
      if (asked.method !== 'GET') asked.reply(500, {});
      else if (asked.url.pathname.includes('lockwarden.dev')) asked.reply(404, failure(404, 'NotFound'));
      else if (asked.url.searchParams.get('watch') === 'true') {
        asked.stream();
        watched.add(asked.url.pathname);
        if (watched.size === 3) enough.resolve(undefined);
      } else asked.reply(200, list());
    });
    const kubeconfig = kubeconfigFor(server.url);
    const { exitCode, text } = await run({ kubeconfig }, { interrupted: () => enough.promise });
    await server.close();
    expect(exitCode).toBe(0);
    expect(text).toMatch(/^Nothing was seen: there are no locks in the cluster/);
    expect([...watched].sort()).toEqual([
      '/api/v1/configmaps',
      '/api/v1/endpoints',
      '/apis/coordination.k8s.io/v1/leases',
    ]);
  });

  it('ends with the missing right where it may list no kind of lock', async () => {
    const server = await serve((asked) => asked.reply(403, forbidden(asked)));
    const kubeconfig = kubeconfigFor(server.url);
    await expect(run({ kubeconfig })).rejects.toMatchObject({
      kind: 'forbidden',
      message: expect.stringContaining('grant it the verb `list` on `leases`') as string,
    });
    await server.close();
  });

  it('ends with the missing right where it may list locks and not watch them', async () => {
    const server = await serve((asked) => {
      if (asked.url.searchParams.get('watch') !== 'true') asked.reply(200, list());
      else asked.reply(403, forbidden(asked, 'watch'));
    });
    const kubeconfig = kubeconfigFor(server.url);
    await expect(run({ kubeconfig })).rejects.toMatchObject({
      kind: 'forbidden',
      message: expect.stringContaining('grant it the verb `watch` on `leases`') as string,
    });
    await server.close();
  });

  it('ends with a sentence where there is no API server', async () => {
    const server = await startFakeApiServer();
    await server.close();
    const kubeconfig = kubeconfigFor(server.url);
    await expect(run({ kubeconfig })).rejects.toMatchObject({
      kind: 'unreachable',
      message: expect.stringContaining('nothing listens there') as string,
    });
  });

  it.each(['soon', '0s', '-1m', '1000h', '5'])('does not take --for %s', async (text) => {
    await expect(run({ for: text })).rejects.toMatchObject({ code: 'UsageInvalid' });
  });

  it('does not take a format or a namespace that there is not', async () => {
    await expect(run({ namespace: 'a/b' })).rejects.toMatchObject({ code: 'UsageInvalid' });
  });
});
