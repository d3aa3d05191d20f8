/** What a team with only its namespace's permissions learns from the commands, and the recipes of docs/policies.md, checked by real thefts. */
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { parse, stringify } from 'yaml';

import { leaderAnnotation } from '../../src/core/locks/annotation.ts';
import { formatRfc3339Seconds } from '../../src/text/print/words.ts';
import { read } from '../project/style/tree.ts';
import { createTestNamespace } from '../support/identities.ts';
import { Namespace } from '../support/kube-client/cluster.ts';
import { createCandidate } from './support/candidate.ts';
import { Installation, patience } from './support/installation.ts';
import { createPolicy } from './support/requests.ts';
import { runLockwarden } from './support/serve-process.ts';

/** The parts of the roles `edit` and `admin`. No controller aggregates them here. */
const edit = ['system:aggregate-to-view', 'system:aggregate-to-edit', 'lockwarden-policies-view'];
const roles = { edit, admin: [...edit, 'system:aggregate-to-admin', 'lockwarden-policies-admin'] };
type Member = keyof typeof roles;

let installation: Installation;
let folder: string;
let elsewhere: string;

const shell = (commands: string) => installation.shell(`cd '${folder}'\n${commands}`);
const kubeconfigOf = (member: Member) => join(folder, member);
const apply = (name: string, spec: object, namespace?: string) =>
  createPolicy(installation.cluster.client, { name, ...(namespace && { namespace }) }, spec);

async function admit(namespace: string): Promise<void> {
  const bindings = Object.entries(roles).flatMap(([user, all]) =>
    all.map((role) => ({
      metadata: { name: `${user}:${role}` },
      roleRef: { kind: 'ClusterRole', name: role },
      subjects: [{ kind: 'User', name: user }],
    })),
  );
  const path = `/apis/rbac.authorization.k8s.io/v1/namespaces/${namespace}/rolebindings`;
  for (const body of bindings) await installation.cluster.client.request({ method: 'POST', path, body });
}

/** Runs a command as a member of the team, or as the cluster's administrator. */
async function ask(who: Member | 'cluster', line: string) {
  const KUBECONFIG = who === 'cluster' ? installation.cluster.controlPlane.kubeconfig : kubeconfigOf(who);
  const { code, stdout, stderr } = await runLockwarden(line.trim().split(' '), { KUBECONFIG });
  return { code, stdout, stderr, answer: `${String(code)} ${stdout.split('\n')[0] ?? ''}` };
}

const status = (who: Member | 'cluster', flags = '', namespace = 'team') =>
  ask(who, `status -n ${namespace} ${flags}`);

/** Waits until a real theft in the namespace has this outcome. */
async function untilTheft(namespace: string, outcome: 'passes' | 'is rejected'): Promise<void> {
  const lock = namespace === 'team' ? 'lock-1' : elsewhere;
  await vi.waitFor(async () => {
    const rejection = await installation.steal(namespace, lock);
    if (outcome === 'passes') expect(rejection).toBeNull();
    else expect(rejection).toContain('PrematureTakeover');
  }, patience);
}

beforeAll(async () => {
  installation = await Installation.start();
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-team-'));
  const { client, controlPlane } = installation.cluster;
  for (const name of ['team', 'empty']) {
    await Namespace.create(client, name);
    await admit(name);
  }
  for (const member of Object.keys(roles)) {
    const config = parse(await readFile(controlPlane.kubeconfig, 'utf8')) as { users: { user: object }[] };
    for (const { user } of config.users) Object.assign(user, { as: member });
    await writeFile(join(folder, member), stringify(config));
  }
  await installation.hold('team');
  elsewhere = await installation.hold('default');
  const now = formatRfc3339Seconds(Date.now());
  const record = { holderIdentity: 'leader', leaseDurationSeconds: 3_600, acquireTime: now, renewTime: now };
  const metadata = { name: 'older', annotations: { [leaderAnnotation]: JSON.stringify(record) } };
  await client.request({ method: 'POST', path: '/api/v1/namespaces/team/configmaps', body: { metadata } });
  await untilTheft('team', 'is rejected');
});

afterEach(async () => {
  await shell('kubectl delete lockpolicies,clusterlockpolicies --all --all-namespaces');
  await untilTheft('team', 'is rejected');
  await untilTheft('default', 'is rejected');
});

afterAll(async () => {
  await installation[Symbol.asyncDispose]();
  await rm(folder, { recursive: true });
});

const enforced = '0 Enforced: lockwarden rejects an early takeover of 2 locks of team.';

describe('`status -n team`', () => {
  test('passes for each member while thefts are rejected, and leaves no trace', async () => {
    const locks = installation.namespace('team');
    const before = await locks.get('leases', 'lock-1');
    for (const member of ['admin', 'edit'] as const)
      expect((await status(member, '--wait --enforcing')).answer).toBe(enforced);
    expect(JSON.parse((await status('admin', '-o json')).stdout)).toMatchObject({
      team: 'team',
      protected: false,
      protection: { answer: 'not known', isEnforced: true },
    });
    expect(await locks.get('leases', 'lock-1')).toEqual(before);
  });

  test('counts a lock with a known pod as protected for an administrator', async () => {
    const namespace = await createTestNamespace(installation.cluster.controlPlane.kubeconfig, 'pods');
    await namespace.serviceAccount('candidate');
    const holder = await createCandidate(namespace, 'candidate', 'orders-0');
    expect(await holder.create('orders', 3_600)).toBeNull();
    holder.close();
    await vi.waitFor(async () => {
      const { answer } = await status('cluster', '--enforcing', namespace.name);
      expect(answer).toBe(`0 Protected: 1 lock of ${namespace.name}.`);
    }, patience);
  });

  test('follows the team’s own `Deny` in an audit-only cluster', async () => {
    await apply('audit', { match: { namespaces: ['*'] }, enforcement: 'Audit' });
    await untilTheft('team', 'passes');
    const open = 'Not protected: 2 locks of team can be stolen.';
    expect((await status('admin', '--wait')).answer).toBe(`0 ${open}`);
    expect((await status('admin', '--wait --enforcing --timeout=1s')).answer).toBe(`1 ${open}`);
    expect((await status('edit')).answer).toBe(`1 ${open}`);
    const waiting = status('admin', '--wait --enforcing --timeout=2m');
    await apply('strict', { enforcement: 'Deny' }, 'team');
    expect((await waiting).answer).toBe(enforced);
    expect((await status('cluster', '--enforcing')).code).toBe(0);
    await untilTheft('team', 'is rejected');
  });

  test.for<[string, object, RegExp]>([
    [
      'one lock only warns',
      { match: { names: ['older'] }, enforcement: 'Warn' },
      /^1 Partly protected: configmap\/team\/older can be stolen/,
    ],
    ['the user is exempt', { exempt: { users: ['admin'] } }, /^1 Protection is not known: a dry run/],
    [
      'a candidate may be exempt',
      { exempt: { users: ['system:serviceaccount:team:orders'] } },
      /^1 Protection is not known: .* a possible candidate is exempt/,
    ],
    ['only candidates may take a lock', { candidates: { serviceAccounts: ['orders'] } }, /^0 Enforced/],
  ])('with a policy under which %s', async ([, spec, answer]) => {
    await apply('ours', spec, 'team');
    await shell('kubectl wait --for=condition=Ready lockpolicy/ours -n team --timeout=60s');
    expect((await status('admin', '--enforcing')).answer).toMatch(answer);
  });

  test('does not pass `--enforcing` without a lock to try', async () => {
    expect((await status('admin', '', 'empty')).answer).toMatch(
      /^0 Protection is not known: lockwarden works/,
    );
    expect((await status('admin', '--enforcing', 'empty')).code).toBe(1);
  });

  test.for([
    ['admin', 1],
    ['cluster', 2],
  ] as const)('is an error for %s if the namespace is misspelt', async ([who, code]) => {
    const misspelt = await status(who, '--wait', 'taem');
    expect(misspelt).toMatchObject({ code, stdout: '' });
    expect(misspelt.stderr).toContain('the namespace `taem`');
  });

  test('fails during a suspension', async () => {
    await shell('lockwarden suspend --reason=test');
    const { answer } = await status('admin');
    await shell('kubectl -n lockwarden-system delete rolebinding lockwarden-suspended');
    expect(answer).toMatch(/^1 Not protected: lockwarden is suspended, or/);
  });
});

describe('a member of a team', () => {
  test('gets the answer of `status -n` from `locks` and `explain` too', async () => {
    const all = await Promise.all([ask('edit', 'locks -n team'), ask('admin', 'explain lease/team/lock-1')]);
    for (const { answer, stdout, stderr } of all) {
      expect(answer).toMatch(/^0 Enforced: lockwarden rejects an early takeover of /);
      expect(stdout + stderr).not.toMatch(/not known|may not/i);
    }
  });

  test('learns that its own policy leaves a lock without a leader, and whom it rejects', async () => {
    const namespace = await createTestNamespace(installation.cluster.controlPlane.kubeconfig, 'locked');
    const { name } = namespace;
    await admit(name);
    await namespace.serviceAccount('app');
    const candidate = await createCandidate(namespace, 'app', 'orders-0');
    const spec = {
      holderIdentity: 'gone',
      leaseDurationSeconds: 1,
      leaseTransitions: 0,
      renewTime: '2026-01-01T00:00:00.000000Z',
    };
    const path = `/apis/coordination.k8s.io/v1/namespaces/${name}/leases`;
    await installation.cluster.client.request({
      method: 'POST',
      path,
      body: { metadata: { name: 'orders' }, spec },
    });
    await apply('ours', { candidates: { serviceAccounts: ['other'] } }, name);
    await shell(`kubectl wait --for=condition=Ready lockpolicy/ours -n ${name} --timeout=60s`);

    const review = await ask('edit', `review --cluster -n ${name}`);
    const [advice = ''] = /kubectl events .*/.exec(review.stderr) ?? [];
    const env = { ...process.env, KUBECONFIG: kubeconfigOf('edit') };
    await vi.waitFor(
      async () => {
        expect((await candidate.take('orders'))?.message).toContain('CandidateNotAllowed');
        const { stdout: events } = await promisify(execFile)('bash', ['-ec', advice], { env });
        expect(events).toMatch(
          new RegExp(`LockedOut .*Lease/orders .*${name}/app .*lockpolicy/${name}/ours`),
        );
      },
      { ...patience, interval: 1_000 },
    );
    const lines = [
      `status -n ${name}`,
      `locks -n ${name}`,
      `explain lease/${name}/orders`,
      `diagnose -n ${name}`,
    ];
    for (const { stdout } of await Promise.all(lines.map((line) => ask('edit', line)))) {
      expect(stdout).toContain(`candidate ${name}/app (CandidateNotAllowed`);
      expect(stdout).not.toMatch(/abandoned|Ask again/i);
    }

    await shell(`kubectl delete lockpolicy/ours -n ${name}`);
    await vi.waitFor(async () => expect(await candidate.take('orders')).toBeNull(), patience);
    candidate.close();
    expect((await status('admin', '', name)).stdout).not.toMatch(/no leader/i);
  });
});

/** The blocks of one language in a recipe. */
function blocksOf(title: string, language: string): readonly string[] {
  const section =
    [read('docs/reference/policies.md'), read('docs/emergency.md')]
      .join('')
      .split(/^#+ /mu)
      .find((each) => each.startsWith(title)) ?? '';
  return [...section.matchAll(/^```(\w+)\n(.*?)^```/gmsu)].flatMap(([, of, text = '']) =>
    of === language ? [text] : [],
  );
}

const floor = {
  match: { namespaces: ['team', 'default'] },
  enforcement: 'Deny',
  floor: { enforcement: 'Deny' },
};

test('a team is let through under a floor and beside its own `Deny`, but not by itself', async () => {
  await apply('floor', floor);
  await apply('ours', { rules: [{ reason: 'PrematureTakeover', enforcement: 'Deny' }] }, 'team');
  const [suspend = ''] = blocksOf('Let one team through', 'sh');
  await expect(shell(`export KUBECONFIG='${kubeconfigOf('admin')}'\n${suspend}`)).rejects.toThrow(
    'nothing was suspended',
  );
  await untilTheft('team', 'is rejected');

  await shell(suspend);
  expect(await installation.steal('team', 'lock-1')).toBeNull();
  await untilTheft('default', 'is rejected');
  expect((await status('cluster')).answer).toMatch(
    /^1 Not protected: the namespace team is suspended by .*INC-43/u,
  );
  expect((await status('admin')).answer).toMatch(/^1 Not protected: .*suspended/u);

  await shell('lockwarden resume -n team');
  expect(await installation.steal('team', 'lock-1')).toContain('PrematureTakeover');
});

test('the recipe for CI finds an exemption that a later floor cancels', async () => {
  const metadata = { name: 'ours', namespace: 'team' };
  const spec = { exempt: { users: ['dana'] } };
  const policy = { apiVersion: 'lockwarden.dev/v1alpha1', kind: 'LockPolicy', metadata, spec };
  await writeFile(join(folder, 'policy.yaml'), stringify(policy));
  const asTeam = (commands: string) => shell(`export KUBECONFIG='${kubeconfigOf('admin')}'\n${commands}`);
  const check = () => asTeam(blocksOf('Check a policy against the floors', 'sh').join(''));
  const stealAsDana = (namespace: string, lock: string) =>
    shell(
      `kubectl --as=dana --as-group=system:masters -n ${namespace} patch lease ${lock} --type=merge -p '{"spec":{"holderIdentity":"dana-'$RANDOM'"}}'`,
    );
  await check();
  await asTeam('kubectl apply -f policy.yaml');
  await check();
  await vi.waitFor(() => stealAsDana('team', 'lock-1'), patience);

  await apply('floor', floor);
  await vi.waitFor(() => expect(check()).rejects.toThrow('BelowFloor'), patience);
  await expect(stealAsDana('team', 'lock-1')).rejects.toThrow('PrematureTakeover');
  await expect(stealAsDana('default', elsewhere)).rejects.toThrow('PrematureTakeover');
});

test('`status`, and so the recipe for CI, fails while lockwarden is down', async () => {
  await installation.killReplicas();
  await installation.untilRejected('team', 'lock-1', 'lockwarden is down');
  expect((await status('admin', '--wait --timeout=1s')).answer).toBe(
    '1 Not protected: lockwarden does not answer.',
  );
  expect((await status('admin', '', 'empty')).code).toBe(1);
});
