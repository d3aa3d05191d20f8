/** `lockwarden preflight` as it is called: files good and bad, formats, exit codes, and API servers that say no. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import {
  runPreflightCommand,
  type PreflightOptions,
} from '../../../../../src/extras/preflight/preflight/preflight.ts';
import { eventOf, eventsOf, linesOf, withTheft } from '../../../../support/inspect/audit-events.ts';
import { clusterPerTest, type Cluster } from '../../../../support/inspect/cluster.ts';
import { temporaryFiles } from '../../../../support/commands/files.ts';
import { resultOf, type Result, type Surroundings } from '../../../../support/commands/io.ts';
import { ownWebhookConfigurationApiPath } from '../../../../support/paths.ts';
import { patience } from '../../../../support/patience.ts';

const { folder, fileOf } = temporaryFiles();

function run(options: Partial<PreflightOptions>, surroundings?: Surroundings): Promise<Result> {
  const defaults = { for: '1m', output: 'table', lockwardenNamespace: 'lockwarden-system' } as const;
  return resultOf((io) => runPreflightCommand({ ...defaults, ...options }, io), surroundings);
}

const stolen = linesOf(withTheft('go-lease').map(eventOf));
const honest = linesOf(eventsOf('go-lease'));

describe('lockwarden preflight --audit-log', () => {
  it('ends with 0 if nothing would be denied', async () => {
    const { exitCode, text } = await run({ auditLog: [fileOf(honest)] });
    expect(exitCode).toBe(0);
    expect(text).toMatch(
      /^lockwarden would deny nothing that was seen, 2 changes of holder[^]*\nNext: install it with the defaults/,
    );
    expect(text).toMatch(/lease\/el-go-lease-453f\/lock +b-0 +client-go +6s +2 +fine/);
    expect(text).toContain('checked against the built-in defaults');
  });

  it('only counts the locks that are fine if there are many, except with -o wide', async () => {
    const logs = Array.from({ length: 6 }, (_, index) =>
      honest.replaceAll('el-go-lease-453f', `team-${index}`).replaceAll('"auditID":"', `"auditID":"${index}`),
    );
    const auditLog = [...logs, stolen].map((each) => fileOf(each));
    const { text } = await run({ auditLog });
    expect(text).toMatch(
      /^lease\/el-go-lease-453f\/lock .* 1 would be denied\n\n6 locks are fine \(-o wide lists them\)/m,
    );
    expect(text).not.toMatch(/^lease\/team-0\/lock /m);
    expect((await run({ auditLog, output: 'wide' })).text).toMatch(/^lease\/team-0\/lock .* fine /m);
  });

  it('marks a client that only the fields of its lock suggest', async () => {
    const nameless = honest.replaceAll(/"userAgent":"[^"]*"/g, '"userAgent":"orders"');
    expect((await run({ auditLog: [fileOf(nameless)] })).text).toMatch(/ b-0 +client-go \(a guess\) +6s /);
  });

  it('does not advise an installation if the log has lockwarden’s heartbeat', async () => {
    const heartbeat = honest
      .replaceAll('el-go-lease-453f', 'lockwarden-system')
      .replaceAll(/(?<=["/])lock(?=["?])/g, 'lockwarden-guard');
    const { text } = await run({ auditLog: [fileOf(honest), fileOf(heartbeat)] });
    expect(text).toContain('\nNext: lockwarden is already installed');
  });

  it('says how many of the writes were dry runs', async () => {
    const events = withTheft('go-lease').map(eventOf);
    const auditLog = [
      fileOf(linesOf([...events.slice(0, -1), { ...events.at(-1), requestURI: '/x?dryRun=All' }])),
    ];
    expect((await run({ auditLog })).text).toContain('1 checked write was a dry run');
    expect((await run({ auditLog: [fileOf(stolen)] })).text).not.toContain('dry run');
  });

  it('ends with 3 if something would be, and says what, who, and what to do', async () => {
    const { exitCode, text } = await run({ auditLog: [fileOf(stolen)] });
    expect(exitCode).toBe(3);
    expect(text).toMatch(
      /^lockwarden would have denied 1 takeover on 1 lock[^]*\nNext: install it audit-only first/,
    );
    expect(text).toContain('denied once, at 2026-11-22T');
    expect(text).toContain('by eve:');
    expect(text).toContain('[lockwarden U15 PrematureTakeover, built-in defaults]');
    expect(text).not.toContain('kind: ClusterLockPolicy');
    expect((await run({ auditLog: [fileOf(stolen)], output: 'wide' })).text).toContain(
      'kind: ClusterLockPolicy',
    );
  });

  it('reads standard input', async () => {
    const { exitCode, text } = await run({ auditLog: ['-'] }, { input: stolen });
    expect(exitCode).toBe(3);
    expect(text).toContain('of standard input');
  });

  it('says the same as JSON and as YAML', async () => {
    const auditLog = [fileOf(stolen)];
    const json: unknown = JSON.parse((await run({ auditLog, output: 'json' })).text);
    expect(json).toMatchObject({
      conclusion: { startWith: 'audit-only', denied: 1 },
      locks: [{ denied: 1 }],
    });
    expect(parse((await run({ auditLog, output: 'yaml' })).text)).toEqual(json);
  });

  it.each([
    ['a theft', stolen, ['preflight-el-go-lease-453f'], 'deny: PrematureTakeover'],
    ['no theft', honest, ['preflight-strict-el-go-lease-453f'], 'deny: PrematureTakeover'],
  ])('writes policies for a log with %s, and tests that pass', async (_, log, names, expected) => {
    const auditLog = [fileOf(log)];
    const root = process.cwd();
    process.chdir(folder);
    onTestFinished(() => process.chdir(root));
    const { text } = await run({ auditLog, output: 'policies' });
    const written = 'lockwarden-policies';
    expect(text).toContain(`lockwarden test ${written}\n`);
    const policies = parseAllDocuments(await readFile(join(written, 'policy.yaml'), 'utf8'));
    expect(policies.map((each) => each.getIn(['metadata', 'name']))).toEqual(names);
    for (const each of policies)
      expect(each.toJS()).toHaveProperty('spec.match', {
        kinds: ['Lease'],
        namespaces: ['el-go-lease-453f'],
        names: ['lock'],
      });
    expect(await readFile(join(written, `tests/${written}.locktest.yaml`), 'utf8')).toContain(expected);
    // Rejects where a test fails.
    await promisify(execFile)(process.execPath, [join(root, 'bin/lockwarden.js'), 'test', written]);
    await expect(run({ auditLog, output: 'policies' })).rejects.toThrow('exists: delete or rename it');
    await rm(written, { recursive: true });
  });

  it('writes no folder if no lock needs a policy', async () => {
    const { text } = await run({ auditLog: [fileOf(stolen)], namespace: 'another', output: 'policies' });
    expect(text).toMatch(/nothing was written\.\n$/);
    expect(existsSync('lockwarden-policies')).toBe(false);
  });

  it('shows more columns on request, and colours on a terminal only', async () => {
    const auditLog = [fileOf(honest)];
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

  it('looks at one namespace on request', async () => {
    const auditLog = [fileOf(stolen)];
    const { exitCode, text } = await run({ auditLog, namespace: 'another' });
    expect(exitCode).toBe(1);
    expect(text).toContain('the audit log holds no write to a lock in the namespace another');
  });

  it('says at which level writes must be recorded', async () => {
    const withoutObjects = { level: 'Metadata', requestObject: undefined, responseObject: undefined };
    const atMetadata = eventsOf('go-lease').map((event) => ({ ...event, ...withoutObjects }));
    await expect(run({ auditLog: [fileOf(linesOf(atMetadata))] })).rejects.toMatchObject({
      code: 'StorageFailed',
      message: expect.stringMatching(
        /without their objects \(\d+ of leases at Metadata\).*RequestResponse/,
      ) as string,
    });
    const mixed = linesOf([...atMetadata.slice(0, 2), ...eventsOf('python-lease')]);
    const { exitCode, text } = await run({ auditLog: [fileOf(mixed)] });
    expect(exitCode).toBe(0);
    expect(text).toContain('writes were logged without their objects (1 of leases at Metadata)');
  });

  describe('with one write at the level Metadata', () => {
    function logWith(apiGroup: string, resource: string): string[] {
      const objectRef = { apiGroup, resource, namespace: 'another', name: 'settings' };
      const event = { ...eventsOf('go-lease')[2], auditID: 'unseen', level: 'Metadata', objectRef };
      return [fileOf(linesOf([...eventsOf('go-lease'), event]))];
    }

    it.each([{}, { namespace: 'another' }])(
      'never advises to log the data of ConfigMaps, with %j',
      async (flags) => {
        const { exitCode, text, errors } = await run({ auditLog: logWith('', 'configmaps'), ...flags });
        expect(exitCode).toBe('namespace' in flags ? 1 : 0);
        expect(text).toContain('1 of configmaps at Metadata');
        expect(text + errors).not.toContain('RequestResponse');
      },
    );

    it('blames the level only in the namespace of that Lease', async () => {
      const auditLog = logWith('coordination.k8s.io', 'leases');
      await expect(run({ auditLog, namespace: 'another' })).rejects.toThrow('RequestResponse');
      expect((await run({ auditLog, namespace: 'third' })).exitCode).toBe(1);
    });
  });

  it('escapes untrusted text', async () => {
    const text = stolen.replaceAll('thief-0', 'thief\\u001b[31m');
    const { text: printed } = await run({ auditLog: [fileOf(text)] });
    expect(printed).not.toContain('\u001b');
    expect(printed).toContain('thief\\u{1b}[31m');
  });
});

describe('lockwarden preflight on a cluster', () => {
  const paths = ['/api/v1/configmaps', '/api/v1/endpoints', '/apis/coordination.k8s.io/v1/leases'];
  let cluster: Cluster;
  const { kubeconfig } = clusterPerTest((started) => (cluster = started));

  it('says if there are no locks', async () => {
    const interrupted = () => vi.waitUntil(() => cluster.watches.size === 3, patience);
    const { exitCode, text } = await run({ kubeconfig }, { interrupted });
    expect(exitCode).toBe(1);
    expect(text).toMatch(/^Nothing was seen: there are no locks in the cluster/);
    expect([...cluster.watches.keys()].sort()).toEqual(paths);
  });

  it.each([
    ['taem', true],
    ['team', false],
  ])('says whether the namespace %s is missing', async (namespace, isMissing) => {
    cluster.objects.set('/api/v1/namespaces/team', {});
    for (const each of ['taem', 'team']) cluster.leases(each, {});
    const interrupted = () => vi.waitUntil(() => cluster.watches.size > 0, patience);
    const { text } = await run({ kubeconfig, namespace }, { interrupted });
    expect(text.includes(`namespace ${namespace} does not exist`), text).toBe(isMissing);
  });

  it.each([
    ['runs', /\. lockwarden is already installed/],
    ['is absent', /hands\. Install it audit-only/],
    ['may run', /\. Unless lockwarden is installed already: install it/],
  ])('advises what fits a cluster in which lockwarden %s, in every output', async (state, advice) => {
    cluster.leases('team', { orders: {} });
    if (state === 'is absent') cluster.objects.delete(ownWebhookConfigurationApiPath);
    if (state === 'may run') cluster.forbidden.add(ownWebhookConfigurationApiPath);
    for (const output of ['json', 'policies'] as const) {
      cluster.asked.length = 0;
      const interrupted = () =>
        vi.waitUntil(() => cluster.asked.filter((each) => each.endsWith('/leases')).length > 1, patience);
      const { text } = await run({ kubeconfig, output }, { interrupted });
      expect(text).toMatch(advice);
      expect(/install it/i.test(text)).toBe(state !== 'runs');
    }
  });

  it.each(['list', 'watch'])('names the missing permission if it may %s no kind of lock', async (verb) => {
    for (const path of paths) cluster[verb === 'list' ? 'forbidden' : 'unwatchable'].add(path);
    await expect(run({ kubeconfig })).rejects.toMatchObject({
      kind: 'forbidden',
      message: expect.stringContaining(`grant it the verb \`${verb}\` on \`leases\``) as string,
    });
  });

  it('fails if the API server is down', async () => {
    await cluster.server.close();
    await expect(run({ kubeconfig })).rejects.toMatchObject({
      kind: 'unreachable',
      message: expect.stringContaining('nothing listens there') as string,
    });
  });

  it.each(['soon', '0s', '-1m', '1000h', '5'])('does not take --for %s', async (text) => {
    await expect(run({ kubeconfig, for: text })).rejects.toMatchObject({ code: 'UsageInvalid' });
  });

  it('does not take an invalid namespace', async () => {
    await expect(run({ kubeconfig, namespace: 'a/b' })).rejects.toMatchObject({ code: 'UsageInvalid' });
  });
});
