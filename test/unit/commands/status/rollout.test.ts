/** What commands say while old and new replicas run side by side, and after the old ones are gone. */
import { describe, expect, it } from 'vitest';
import { runStatusCommand, type StatusOptions } from '../../../../src/commands/status/status.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import {
  credentialsRejected,
  describeDenial,
  describeMissingPermission,
} from '../../../../src/kube-client/errors.ts';
import { enforcementLabel } from '../../../../src/policy/built-in.ts';
import { ownWebhookConfigurationApiPath } from '../../../support/paths.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { install, metadataOf, own, ownNamespace } from '../../../support/inspect/installed.ts';
import { t0 } from '../../../support/inspect/leases.ts';
import { ManualTime } from '../../../support/kube-client/manual-time.ts';
import { resultOf } from '../../../support/commands/io.ts';

const strict = { enforcement: 'Deny', leasesOnly: false };
const audit = { ...strict, enforcement: 'Audit' };
const leasesOnly = { ...strict, leasesOnly: true };
const deploymentPath = `/apis/apps/v1/namespaces/${ownNamespace}/deployments/lockwarden`;
const silent = { saidAtMs: t0 - 60_000 };

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster);
});

/** The reports of the replicas `old` and `new`. */
function report(old: object | null, fresh: object = {}): void {
  const line = (more: object) => JSON.stringify({ saidAtMs: t0, flags: strict, ...more });
  const data = { new: line(fresh), ...(old && { old: line(old) }) };
  cluster.objects.set(`${own}/configmaps/lockwarden-replicas`, { data });
}

function runPods(pods: Readonly<Record<string, JsonObject>>): void {
  const labels = { 'app.kubernetes.io/name': 'lockwarden', 'app.kubernetes.io/component': 'webhook' };
  const items = Object.entries(pods).map(([name, pod]) => ({
    metadata: { ...metadataOf(name), namespace: ownNamespace, labels },
    ...pod,
  }));
  cluster.lists.set(`${own}/pods`, items);
}

/** `meanwhile` runs whenever the command waits. */
async function status(options: Partial<StatusOptions> = {}, meanwhile?: () => void) {
  const time = new ManualTime();
  const defaults = { kubeconfig, namespace: ownNamespace, wait: false, timeout: '5s', enforcing: true };
  const { exitCode, text, errors } = await resultOf(
    (io) => runStatusCommand({ ...defaults, output: 'table', ...options }, io),
    {
      clock: { monotonicMs: () => time.monotonicMs(), wallMs: () => t0 },
      sleep: (ms) => {
        time.advance(ms);
        meanwhile?.();
        return Promise.resolve();
      },
    },
  );
  return { exitCode, errors, text: text.replaceAll(/\s+/g, ' ') };
}

async function expectMilder(flag: string | null): Promise<void> {
  const { exitCode, text } = await status();
  expect(text).toMatch(
    flag === null ? /^Protected/ : `Protection is not known: old may still answer with ${flag},`,
  );
  expect(exitCode).toBe(flag === null ? 0 : 1);
}

describe('a replica with milder flags', () => {
  it.each([
    [{ flags: audit }, '--enforcement=Audit'],
    [{ flags: { ...strict, enforcement: 'Warn' }, leaves: true }, '--enforcement=Warn'],
    [{ flags: leasesOnly }, '--leases-only'],
    [{ flags: audit, ...silent }, '--enforcement=Audit'],
    [{ flags: audit, ...silent, leaves: true }, null],
    [{ leaves: true }, null],
  ])('is known by its report %j', async (old, flag) => {
    report(old);
    await expectMilder(flag);
  });

  it('counts while it is silent, until its pod has ended', async () => {
    report({ flags: audit, ...silent, leaves: true });
    runPods({ new: {}, old: {} });
    await expectMilder('--enforcement=Audit');
    runPods({ new: {}, old: { status: { phase: 'Succeeded' } } });
    await expectMilder(null);
  });

  it('does not count if the label overrides its flag, or if the leader has the same', async () => {
    install(cluster, true);
    report({ flags: { ...audit, leasesOnly: true } }, { flags: leasesOnly });
    cluster.objects.set(own, {
      metadata: { ...metadataOf(ownNamespace), labels: { [enforcementLabel]: 'Deny' } },
    });
    await expectMilder(null);
  });

  it('does not count if the leader does not enforce either', async () => {
    const metadata = { labels: { 'lockwarden.dev/enforcement-flag': 'Audit' } };
    const stored = cluster.objects.get(ownWebhookConfigurationApiPath);
    cluster.objects.set(ownWebhookConfigurationApiPath, { ...stored, metadata });
    report({ flags: audit }, { flags: audit });
    const { text } = await status();
    expect(text).toMatch(/audit/i);
    expect(text).not.toContain('may still answer');
  });

  it('leaves the protection of each lock unknown, but fails no plain `status`', async () => {
    report({ flags: audit });
    const { exitCode, text } = await status({ enforcing: false });
    expect(text).toMatch(/Locks \d+, whose protection is not known/);
    expect(exitCode).toBe(0);
  });

  it.each([true, false])('is waited for (--enforcing: %s)', async (enforcing) => {
    report({ flags: audit, leaves: true });
    const { exitCode, text } = await status({ wait: true, enforcing }, () => report(null));
    expect(text).toContain('Protected: ');
    expect(exitCode).toBe(0);
  });
});

/** The Deployment gives new pods these arguments. */
function deploy(args: readonly string[], more: JsonObject = {}): void {
  const spec = { containers: [{ args: ['serve', ...args], ...more }] };
  cluster.objects.set(deploymentPath, { spec: { template: { spec } } });
}

describe('a rollout that changes the flags', () => {
  const awaited = async () => (await status({ wait: true })).errors;

  it.each([
    ['--leases-only', leasesOnly],
    ['--enforcement=Audit', audit],
  ])('waits for milder replicas to stop only if %s is being removed', async (flag, flags) => {
    deploy([]);
    report({ flags });
    expect(await awaited()).toContain(`the milder replicas to stop (old may still answer with ${flag})`);
    deploy([flag]);
    report({}, { flags });
    expect(await awaited()).toContain(`the rollout to end (new replicas already answer with ${flag})`);
    expect((await status()).text).toMatch(/^Protection is not known: new replicas already answer/);
  });

  it('names no replica that must stop if the Deployment cannot be read', async () => {
    cluster.forbidden.add(deploymentPath);
    report({}, { flags: leasesOnly });
    expect(await awaited()).toContain('waiting for the rollout to end');
  });
});

describe('a replica that lacks a permission', () => {
  const bindingPath = '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/lockwarden';
  const missing = { user: 'lockwarden', verb: 'list', apiGroup: '', namespace: null };

  function annotateBinding(annotations: JsonObject): void {
    const subjects = [{ kind: 'ServiceAccount', name: 'lockwarden', namespace: ownNamespace }];
    cluster.objects.set(bindingPath, { metadata: { annotations }, subjects });
  }

  function failing(task: string, resource: string, secret?: string) {
    const reason = describeMissingPermission({ ...missing, resource }, secret);
    const denial = describeDenial({ ...missing, resource });
    return { failures: [{ replica: 'old', task, reason, cause: 'PermissionMissing', denial }] };
  }

  it.each([
    ['--leases-only', failing('ConfigMapWatch', 'configmaps')],
    ['--leases-only', failing('EndpointsWatch', 'endpoints')],
    ['--tls-secret=tls', failing('Certificates', 'secrets', 'lockwarden-certs')],
    ['--fences', { ...failing('CertificateSource', 'secrets', 'tls'), brought: 'secret/tls' }],
  ])('gives no advice if the Deployment now has %s: %j', async (flag, old) => {
    deploy([flag]);
    report(old);
    const { text } = await status();
    expect(text).toContain('(the replica has other flags than the Deployment)');
    expect(text).not.toMatch(/grant it|the image of/);
    expect((await status({ wait: true })).errors).not.toContain('grant it');
  });

  it('is to be waited for, and is no problem once the leader has leases-only', async () => {
    deploy(['--leases-only']);
    report(failing('ConfigMapWatch', 'configmaps'), { flags: leasesOnly });
    expect((await status()).text).toMatch(/cannot watch ConfigMaps/);
    install(cluster, true);
    const { exitCode, text } = await status();
    expect(text).not.toContain('cannot watch');
    expect(exitCode).toBe(0);
  });

  it('has its advice left out under leases-only, also if it has stored no cause', async () => {
    deploy([]);
    annotateBinding({ 'components.lockwarden.dev/leases-only': 'true' });
    const failures = failing('ConfigMapWatch', 'configmaps').failures.map((each) => ({
      ...each,
      cause: undefined,
      denial: undefined,
    }));
    report({ failures });
    const { text } = await status();
    expect(text).toContain(
      'configmaps in the whole cluster (the component leases-only removes that permission)',
    );
    expect(text).not.toContain('grant it');
  });

  it('gives no advice if leases-only is declared but not deployed, as after `kubectl rollout undo`', async () => {
    deploy([]);
    annotateBinding({ 'components.lockwarden.dev/leases-only': 'true' });
    report(failing('ConfigMapWatch', 'configmaps'));
    const { exitCode, text } = await status();
    expect(text).toMatch(/leases-only removes that permission\)/);
    expect(text).toContain('If no rollout is under way, install lockwarden again');
    expect(text).not.toContain('grant it');
    expect(exitCode).toBe(1);
  });

  it.each([
    ['is missing', () => undefined],
    ['declares nothing', () => annotateBinding({})],
    ['cannot be read', () => cluster.forbidden.add(bindingPath)],
  ])('gives no advice that could widen the account if the ClusterRoleBinding %s', async (_, arrange) => {
    deploy([]);
    arrange();
    report(failing('ConfigMapWatch', 'configmaps'));
    const { text } = await status();
    expect(text).toContain('leases-only removes that permission, and may be installed');
    expect(text).not.toContain('grant it');
  });

  it.each([
    ['has the same flags', [], {}],
    ['may take its flags from a ConfigMap', ['--leases-only'], { envFrom: [{}] }],
    ['takes a flag from a variable', ['--enforcement=$(MODE)'], {}],
  ])('keeps its advice if leases-only is not installed, and the Deployment %s', async (_, args, more) => {
    deploy(args, more);
    annotateBinding({ 'components.lockwarden.dev/leases-only': 'false' });
    report(failing('ConfigMapWatch', 'configmaps'));
    expect((await status()).text).toContain('grant it the verb `list` on `configmaps`');
  });
});

describe('a replica that could not remove its report', () => {
  const failures = [
    { replica: 'old', task: 'PolicyWatch', reason: credentialsRejected, cause: 'TokenRejected' },
  ];

  it.each([
    ['is gone', { new: {} }, false],
    ['still runs', { new: {}, old: {} }, true],
    ['may have another name', { other: {} }, true],
  ])('is blamed only if its pod may exist: it %s', async (_, pods, isBlamed) => {
    report(silent, { failures });
    runPods(pods);
    const { exitCode, text } = await status();
    expect([text.includes('rejects the tokens'), text.includes('old (silent')]).toEqual([isBlamed, isBlamed]);
    expect(exitCode).toBe(Number(isBlamed));
  });
});
