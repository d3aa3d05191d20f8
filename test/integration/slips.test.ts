/** A misspelt or blank field never widens a policy, whichever tool writes it, and whether or not the webhook is asked. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';

import { apiVersion } from '../../src/policy/api.ts';
import { auditing, byHelm, byKubectl, kubectl, type Declaration, type Tool } from '../support/slips.ts';
import { Installation, patience } from './support/installation.ts';

/** LIMIT: Helm may have to be built, which takes some minutes on a busy machine. */
const timeout = 900_000;

const tools: readonly (readonly [string, Tool])[] = [
  ['kubectl', byKubectl('apply')],
  ['server-side', byKubectl('apply', '--server-side')],
  ['helm', byHelm],
];
/** Each has a scope, so the CRD lets it pass. */
const slips = [
  ['misspelt', { match: { namespaces: ['*'], namespacesSelector: { matchLabels: { stage: 'lab' } } } }],
  ['blank', { match: { namespaces: ['*'], namespaceSelector: { matchLabels: null } } }],
  ['unindented', { match: { namespaces: ['*'] }, namespaceSelector: { matchLabels: { stage: 'lab' } } }],
  ['blank-label', { match: { namespaces: ['*'], namespaceSelector: { matchLabels: { stage: null } } } }],
] as const;
const cases = tools.flatMap(([tool, apply]) =>
  slips.map(([slip, spec]) => [`${tool}-${slip}`, apply, spec] as const),
);
const correct = { match: { namespaces: ['*'], namespaceSelector: { matchLabels: { stage: 'lab' } } } };
/** As an edit, these leave the selector empty, which the CRD rejects. Only a server-side apply keeps a blank label. */
const emptiesSelector = (name: string) => name.includes('blank') && name !== 'server-side-blank-label';
const namesField = /spec\.(match\.)?namespace/;

let installation: Installation;
let kubeconfig: string;
let lock: string;

const run = (...args: readonly string[]) => kubectl(kubeconfig, args);

async function untilReadyIs(reason: string, object: string, ...flags: readonly string[]): Promise<void> {
  const path = '-o=jsonpath={.status.conditions[?(@.type=="Ready")].reason}';
  await vi.waitFor(async () => expect(await run('get', object, path, ...flags)).toBe(reason), patience);
}

function fenceWith(entry: object): Declaration {
  const writes = [{ resources: ['configmaps'], ...entry }];
  const spec = { lock: 'orders', candidates: { serviceAccount: 'orders' }, writes };
  return { apiVersion, kind: 'LockFence', metadata: { name: 'orders', namespace: 'lab' }, spec };
}

beforeAll(async () => {
  installation = await Installation.start();
  ({ kubeconfig } = installation.cluster.controlPlane);
  for (const name of ['lab', 'shop']) await run('create', 'namespace', name);
  await run('label', 'namespace/lab', 'stage=lab');
  lock = await installation.hold('shop');
}, timeout);

afterAll(() => installation[Symbol.asyncDispose]());

describe('while lockwarden runs', { timeout }, () => {
  it.each(cases)('%s is rejected, as a creation and as an edit', async (name, apply, spec) => {
    await expect(apply(kubeconfig, auditing(`new-${name}`, spec))).rejects.toThrow(namesField);
    await apply(kubeconfig, auditing(name, correct));
    await untilReadyIs('InForce', `clusterlockpolicy/${name}`);
    await expect(apply(kubeconfig, auditing(name, spec))).rejects.toThrow(namesField);
  });

  it.each(tools)('a fence’s slip is rejected with %s', async (_, apply) => {
    await expect(apply(kubeconfig, fenceWith({ namespace: ['lab'] }))).rejects.toThrow(
      'did you mean `namespaces`',
    );
    await expect(apply(kubeconfig, fenceWith({ namespaces: null }))).rejects.toThrow('it has no value');
  });

  it('`kubectl explain` knows the fields', async () =>
    expect(await run('explain', 'clusterlockpolicy.spec.match.namespaces')).toContain('namespaces to match'));
});

describe('what is written while no replica runs', { timeout }, () => {
  beforeAll(async () => {
    await installation.killReplicas();
    for (const [name, apply, spec] of cases) {
      await apply(kubeconfig, auditing(`unasked-${name}`, spec));
      if (!emptiesSelector(name)) await apply(kubeconfig, auditing(name, spec));
    }
    await byHelm(kubeconfig, fenceWith({ namespace: ['lab'] }));
    const [replica] = await installation.replicas.start(1);
    await replica!.process.untilLine('canary proven');
  }, timeout);

  it.each(cases)('%s is invalid, and the last valid version stays', async (name) => {
    await untilReadyIs('Invalid', `clusterlockpolicy/unasked-${name}`);
    await untilReadyIs(emptiesSelector(name) ? 'InForce' : 'LastGoodInForce', `clusterlockpolicy/${name}`);
  });

  it('lets no theft pass in another namespace, and `status` names the field', async () => {
    expect(await installation.steal('shop', lock)).toContain('PrematureTakeover');
    expect(await installation.steal('lab', await installation.hold('lab'))).toBeNull();
    expect((await installation.lockwarden('status')).stdout).toMatch(namesField);
    await untilReadyIs('Invalid', 'lockfence/orders', '-n=lab');
  });

  it.each(['create', 'apply'])('cannot be restored from its export with `kubectl %s`', async (verb) => {
    const policy = 'clusterlockpolicy/unasked-kubectl-blank';
    const exported = (await run('get', policy, '-o=json')).replaceAll('unasked-', 'restored-');
    await expect(kubectl(kubeconfig, [verb, '-f', '-'], exported)).rejects.toThrow('export of an invalid');
  });

  it('can be labelled', async () =>
    expect(await run('label', 'clusterlockpolicy/unasked-helm-misspelt', 'team=a')).toContain('labeled'));

  it.each(cases)('%s comes into force once it is corrected', async (name, apply) => {
    for (const each of [name, `unasked-${name}`]) {
      await apply(kubeconfig, auditing(each, correct));
      await untilReadyIs('InForce', `clusterlockpolicy/${each}`);
    }
  });
});

describe.each(tools)('with %s, a correction that only deletes a line', { timeout }, (tool, apply) =>
  it('comes into force', async () => {
    const name = `deleted-${tool}`;
    await installation.shell('lockwarden suspend --reason=test');
    await vi.waitFor(() => apply(kubeconfig, auditing(name, { ...correct, tolerence: '1s' })), patience);
    await installation.shell('lockwarden resume');
    await untilReadyIs('Invalid', `clusterlockpolicy/${name}`);
    await apply(kubeconfig, auditing(name, correct));
    await untilReadyIs('InForce', `clusterlockpolicy/${name}`);
  }),
);
