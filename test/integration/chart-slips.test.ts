/** The chart fails if its values contradict themselves, and its notes state the mode that they lead to. */
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { objectAt } from '../../src/general/json.ts';
import { helm } from '../../tools/helm.ts';
import { objectsIn } from '../../tools/render.ts';
import { files, read, root } from '../project/style/tree.ts';

const chart = join(root, 'charts/lockwarden');
const image = { repository: 'own.example/lockwarden' };
/** LIMIT: Helm is built once, which takes some minutes on a busy machine. */
const timeout = 900_000;

function settingsOf(values: object): readonly string[] {
  return Object.entries(values).map(([key, value]) => `--set-json=${key}=${JSON.stringify(value)}`);
}

/** The notes of a dry run. The chart creates its namespace only for a release in `default`. */
async function notesOf(folder: string, values: object, ...flags: readonly string[]): Promise<string> {
  const text = await helm(
    'install',
    'lockwarden',
    folder,
    '--dry-run=client',
    ...settingsOf(values),
    ...flags,
  );
  return text.slice(text.indexOf('\nNOTES:\n'));
}

const install = (values: object, namespace = 'platform') =>
  notesOf(chart, { image, ...values }, `--namespace=${namespace}`);

describe('the value policies', { timeout }, () => {
  const policy = (name: string, namespace?: string) => ({ name, namespace, spec: {} });

  it.each([
    [[policy('a'), policy('b'), policy('a')], 'policies[0] and policies[2] are both named "a"'],
    [[policy('a', 'team'), policy('a', 'team')], 'policies[0] and policies[1] are both named "a"'],
    [[policy('a'), policy('b', '')], 'policies[1].namespace is empty'],
  ])('may not be %j', (policies, message) => expect(install({ policies })).rejects.toThrow(message));

  it('may use one name in several namespaces, and for the cluster', async () => {
    const policies = [policy('a'), policy('a', 'team'), policy('a', 'lab')];
    expect(await install({ policies })).not.toContain('WARNING');
  });
});

describe('the spec of a policy', { timeout }, () => {
  const policies = (spec: object, namespace?: string) => ({ policies: [{ name: 'a', namespace, spec }] });

  it.each([
    [{ enforcment: 'Audit' }, 'enforcment'],
    [{ match: { namespace: ['team'] } }, /spec.match.*namespace/],
    [{ rules: [{ reason: 'PrematureTakeover', enforcement: 'Warn', mesage: 'x' }] }, 'mesage'],
    [{ enforcement: 'audit' }, /spec.enforcement/],
    [{ match: null }, /spec.match/],
    [{ match: { namespaces: null } }, /spec.match.namespaces/],
    [{ match: { namespaceSelector: { matchLabels: { team: null } } } }, /matchLabels.team/],
  ])('may not be %j', (spec, field) => expect(install(policies(spec))).rejects.toThrow(field));

  it('has the fields of its kind', async () => {
    const spec = { match: { namespaces: ['team'] }, floor: { enforcement: 'Deny' } };
    await install(policies(spec));
    await expect(install(policies(spec, 'team'))).rejects.toThrow('floor');
  });

  it('may be that of any bundled policy, and may have a blank message', async () => {
    const bundled = files('policies/*/policy.yaml').flatMap((path) => objectsIn(read(path)));
    const entries = bundled.map((each, index) => ({
      name: `policy-${index}`,
      namespace: objectAt(each, 'metadata')['namespace'],
      spec: { ...objectAt(each, 'spec'), message: null },
    }));
    expect(await install({ policies: entries })).toContain('lockwarden enforces');
  });
});

describe('a setting that other objects rely on', { timeout }, () => {
  it.each([
    [{ env: { LOCKWARDEN_PORT: 10_250 } }, 'LOCKWARDEN_PORT=10250 in env'],
    [{ gke: true, env: { LOCKWARDEN_PORT: '9443' } }, 'LOCKWARDEN_PORT=9443 in env'],
    [{ extraArgs: ['--port', '10250'] }, '--port=10250 in extraArgs'],
    [{ env: { LOCKWARDEN_HEALTH_PORT: 0 } }, 'LOCKWARDEN_HEALTH_PORT=0 in env'],
    [{ extraArgs: ['-n', 'team'] }, '--namespace=team in extraArgs'],
    [{ extraArgs: ['--replica-name=one'] }, '--replica-name=one in extraArgs'],
    [{ readApi: true, extraArgs: ['--read-port=9000'] }, '--read-port=9000 in extraArgs'],
    [{ certManager: true, extraArgs: ['--tls-secret=own'] }, '--tls-secret=own in extraArgs'],
    [{ fences: true, extraArgs: ['--fences=false'] }, '--fences=false in extraArgs'],
    [{ leasesOnly: true, env: { LOCKWARDEN_LEASES_ONLY: false } }, 'LOCKWARDEN_LEASES_ONLY=false in env'],
    [
      { gardener: true, extraArgs: ['--canary-fails-open', 'false'] },
      '--canary-fails-open=false in extraArgs',
    ],
  ])('may not be %j', (values, entry) => expect(install(values)).rejects.toThrow(`${entry} contradicts`));

  it.each([
    { port: 10_250, env: { LOCKWARDEN_PORT: 10_250 } },
    { hostNetwork: true, extraArgs: ['--health-port', '18080', '--namespace=platform'] },
    { fences: true, extraArgs: ['--fences', '--tls-secret=own', '--leases-only'] },
  ])('may be %j', async (values) => expect(await install(values)).toContain('lockwarden enforces'));
});

describe('the memory limit', { timeout }, () => {
  const limited = (memory: unknown) => install({ resources: { limits: { memory } } });

  it.each(['128Mi', '255Mi', '0.2Gi', '200M', '512m', 512])('may not be %j', (memory) =>
    expect(limited(memory)).rejects.toThrow(`memory is ${memory}, and a replica needs at least 256Mi`),
  );

  it.each(['256Mi', '0.25Gi', '1G', '1e9', 2 ** 30, null])('may be %j', async (memory) =>
    expect(await limited(memory)).toContain('lockwarden enforces'),
  );
});

describe('a list or map without entries', { timeout }, () => {
  const render = (values: object) => helm('template', chart, ...settingsOf({ image, ...values }));
  const blank = (...names: string[]) => Object.fromEntries(names.map((name) => [name, null]));

  it.each([
    blank('tolerations', 'nodeSelector', 'imagePullSecrets', 'serviceMonitor', 'affinity', 'env', 'policies'),
    { serviceMonitor: blank('labels'), resources: blank('claims'), global: blank('imagePullSecrets') },
  ])('counts as not set: %j', async (values) =>
    expect(objectsIn(await render(values))).toMatchObject(objectsIn(await render({}))),
  );
});

describe('the mode', { timeout }, () => {
  const env = (value: string) => ({ env: { LOCKWARDEN_ENFORCEMENT: value } });

  it('may not be blank', () => expect(install({ auditOnly: null })).rejects.toThrow('auditOnly'));

  it.each([
    [{ extraArgs: ['--enforcement=Deny'] }, 'platform', '--enforcement=Deny in extraArgs'],
    [
      { extraArgs: ['--enforcement=Audit', '--enforcement', 'Deny'] },
      'default',
      '--enforcement=Deny in extraArgs',
    ],
    [env('Deny'), 'platform', 'LOCKWARDEN_ENFORCEMENT=Deny in env'],
  ])('may not be auditOnly with %j, in %s', (values, namespace, place) =>
    expect(install({ auditOnly: true, ...values }, namespace)).rejects.toThrow(
      `auditOnly contradicts ${place}`,
    ),
  );

  it.each([
    [{}, 'enforces'],
    [{ env: null, extraArgs: null, global: null }, 'enforces'],
    [{ auditOnly: true }, 'is audit-only'],
    [{ auditOnly: true, global: { auditOnly: true } }, 'is audit-only'],
    [{ auditOnly: true, ...env('Deny'), extraArgs: ['--enforcement=Audit'] }, 'is audit-only'],
    [env('Audit'), 'is audit-only'],
    [{ ...env('Audit'), extraArgs: ['--enforcement', 'Warn'] }, 'only warns'],
  ])('is stated without a warning for %j', async (values, mode) => {
    const notes = await install(values);
    expect(notes).toContain(`\nlockwarden ${mode}:`);
    expect(notes).not.toContain('WARNING');
  });

  it.each([
    [{ extraArgs: ['--enforcement=Warn'] }, 'platform', 'only warns'],
    [{ extraArgs: ['--enforcement=Warn'] }, 'default', 'is audit-only'],
    [env('Warn'), 'platform', 'is audit-only'],
  ])('is stated with a warning for auditOnly and %j, in %s', async (values, namespace, mode) => {
    const notes = await install({ auditOnly: true, ...values }, namespace);
    expect(notes).toContain(`\nlockwarden ${mode}:`);
    expect(notes).toContain('WARNING: auditOnly is set, but');
  });

  it('is not claimed for a value that replicas reject', async () => {
    const notes = await install(env('audit'));
    expect(notes).toContain('WARNING: the replicas will not start');
    expect(notes).not.toContain('audit-only');
  });
});

describe('a misplaced value', { timeout }, () => {
  it.each([
    [{ global: { auditOnly: true } }, 'does not read global.auditOnly: set auditOnly instead'],
    [{ global: { auditOnly: 'true' } }, 'global.auditOnly'],
    [{ auditOnly: true, global: { auditOnly: false } }, 'global.auditOnly'],
    [{ global: { lockwarden: { auditOnly: true } } }, 'global.lockwarden.auditOnly'],
    [{ global: { ha: true } }, 'global.ha'],
    [{ global: { tolerations: [{ operator: 'Exists' }] } }, 'global.tolerations'],
    [{ global: { policies: [{ name: 'a', spec: {} }] } }, 'global.policies'],
    [{ lockwarden: { auditOnly: true } }, 'lockwarden'],
    [{ podLabels: { auditOnly: true } }, 'auditOnly'],
    [{ affinity: { leasesOnly: true } }, 'leasesOnly'],
    [{ env: { LOCKWARDEN_AUDIT_ONLY: true } }, 'LOCKWARDEN_AUDIT_ONLY'],
  ])('fails as %j', (values, message) => expect(install(values)).rejects.toThrow(message));

  it('is not a global value of another name or type, or an empty one', async () => {
    const global = {
      cattle: { clusterId: 'a' },
      env: 'production',
      tolerations: [],
      imagePullSecrets: ['a'],
    };
    expect(await install({ global })).toContain('\nlockwarden enforces:');
  });

  it('fails in a parent chart, unless it may be meant for another subchart', async () => {
    const parent = mkdtempSync(join(tmpdir(), 'parent-'));
    onTestFinished(() => rmSync(parent, { recursive: true }));
    writeFileSync(join(parent, 'Chart.yaml'), 'apiVersion: v2\nname: parent\nversion: 1.0.0\n');
    cpSync(chart, join(parent, 'charts/lockwarden'), { recursive: true });
    const notes = (values: object) => notesOf(parent, values, '--render-subchart-notes');
    await expect(notes({ global: { auditOnly: true }, lockwarden: { image } })).rejects.toThrow(
      'set lockwarden.auditOnly instead',
    );
    const global = { ha: true, nodeSelector: { pool: 'a' } };
    expect(await notes({ global, lockwarden: { image, auditOnly: true } })).toContain(
      '\nlockwarden is audit-only:',
    );
    // Helm shows a subchart none of its parent's own values.
    expect(await notes({ auditOnly: true, lockwarden: { image } })).toContain('\nlockwarden enforces:');
  });
});
