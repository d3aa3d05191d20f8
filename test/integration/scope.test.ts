/** The CRD alone, without any replica, makes a new ClusterLockPolicy say where it applies, keeps its last name, and leaves stored ones usable. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

import { objectAt } from '../../src/general/json.ts';
import { failureOf } from '../support/kube-client/cluster.ts';
import { byOpenTofu } from '../support/opentofu.ts';
import { isInHistory, lastReleaseWithoutScopes } from '../support/releases.ts';
import { noScope, scopeSlips, slipRejected, underFormerCrd, withScopes } from '../support/scope.ts';
import { auditing, byHelm, byKubectl, kubectl, type Tool } from '../support/slips.ts';
import { startCluster, type Cluster } from './support/cluster.ts';
import { installCrds } from './support/crds.ts';
import { createPolicy } from './support/requests.ts';

/** LIMIT: Helm may have to be built, which takes some minutes on a busy machine. */
const timeout = 900_000;

const apply = byKubectl('apply');
const applyOnServer = byKubectl('apply', '--server-side');
const tools: readonly (readonly [string, Tool])[] = [
  ['kubectl', apply],
  ['server-side', applyOnServer],
  ['helm', byHelm],
];

const inLab = { namespaces: ['lab'] };
const selected = { namespaceSelector: { matchLabels: { stage: 'lab' } } };

let cluster: Cluster;
let kubeconfig: string;

const run = (...args: readonly string[]) => kubectl(kubeconfig, args);

async function specOf(name: string): Promise<object> {
  return objectAt(JSON.parse(await run('get', `clusterlockpolicy/${name}`, '-o=json')), 'spec');
}

async function expectRejected(tool: Tool, prefix: string): Promise<void> {
  for (const [slip, policyNamed] of Object.entries(scopeSlips)) {
    const name = `${prefix}-${slip}`;
    await expect(tool(kubeconfig, policyNamed(name))).rejects.toThrow(slipRejected);
    await expect(specOf(name)).rejects.toThrow('NotFound');
  }
}

async function expectEmptied(tool: Tool, name: string): Promise<void> {
  const filled = {
    match: inLab,
    exempt: { groups: ['sre'] },
    leaseDuration: { max: '60s' },
    candidates: { holder: 'PodName' },
    deadHolder: { action: 'Record' },
    floor: { enforcement: 'Deny' },
  };
  const emptied = { match: inLab, exempt: {}, leaseDuration: {}, candidates: {}, deadHolder: {}, floor: {} };
  await tool(kubeconfig, auditing(name, filled));
  await tool(kubeconfig, auditing(name, emptied));
  expect(await specOf(name)).toEqual(auditing(name, emptied).spec);
}

beforeAll(async () => {
  cluster = await startCluster();
  ({ kubeconfig } = cluster.controlPlane);
  await installCrds(cluster.client);
  await run('create', 'namespace', 'lab');
}, timeout);

afterAll(async () => {
  cluster.client.close();
  await cluster.controlPlane.stop();
});

describe('a new policy', () => {
  const create = (spec: object) => byKubectl('create', '--dry-run=server')(kubeconfig, auditing('new', spec));

  it.each([
    [{}, '`metadata.namespace` does not count'],
    [{ match: { names: ['orders'], excludeNamespaces: ['prod'] } }, '`metadata.namespace` does not count'],
    [{ match: { namespaceSelector: {} } }, 'a `namespaceSelector` that is not empty'],
    [{ match: { namespaceSelector: { matchLabels: {}, matchExpressions: [] } } }, 'not empty'],
    [{ match: { namespaceSelector: { matchLabels: null } } }, 'not empty'],
    [{ match: { namespaceSelector: { stage: 'lab' } } }, 'not empty'],
    [{ match: { namespace: ['lab'] } }, '`spec.match` has a misspelt or blank field'],
    [{ match: { namespaces: null } }, '`spec.match` has a misspelt or blank field'],
    [{ namespaces: ['lab'] }, '`spec` has a misspelt or blank field'],
    [{ match: null }, '`spec` has a misspelt or blank field'],
  ])('is rejected with %j', async (spec, hint) => {
    const message = await create(spec).catch(String);
    expect(message).toContain(hint);
    expect(message).toContain("for the whole cluster, write `namespaces: ['*']`");
  });

  it.each([
    { namespaces: ['*'] },
    selected,
    { namespaceSelector: { matchExpressions: [{ key: 'stage', operator: 'Exists' }] } },
  ])('is accepted with the match %j', async (match) => expect(await create({ match })).toContain('created'));
});

describe.each(tools)('with %s', { timeout }, (prefix, tool) => {
  it('a slip in the scope is not stored', () => expectRejected(tool, prefix));

  it('an edit can empty a field', () => expectEmptied(tool, `${prefix}-emptied`));

  it.each([
    ['names', inLab],
    ['selector', selected],
    ['exclusion', { namespaces: ['*'], excludeNamespaces: ['prod'] }],
  ])('an edit cannot take the scope away with its %s', async (limit, match) => {
    const name = `${prefix}-${limit}`;
    await tool(kubeconfig, auditing(name, { match }));
    await expect(tool(kubeconfig, auditing(name, {}))).rejects.toThrow(noScope);
  });

  it('a rollback can take `*` away', async () => {
    const name = `${prefix}-rollback`;
    await tool(kubeconfig, auditing(name, { match: { namespaces: ['*'] } }));
    await tool(kubeconfig, auditing(name, {}));
    expect(await specOf(name)).toEqual({ enforcement: 'Audit' });
  });
});

describe.each(['LockPolicy', 'ClusterLockPolicy'])('an edit of a %s', { timeout }, (kind) => {
  const isLocal = kind === 'LockPolicy';
  const legacy = { kinds: ['Lease'], names: ['legacy'] };
  const allLocks = "for all locks, write `names: ['*']`";
  const policyOf = (name: string, match: object) => ({
    ...auditing(name, { match: { ...(!isLocal && inLab), ...match } }),
    kind,
    metadata: { name: `${name}-${kind.toLowerCase()}`, ...(isLocal && { namespace: 'lab' }) },
  });

  it.each(tools)(
    'with %s cannot remove the last name, but can say `*` and take it away',
    async (name, tool) => {
      const write = (match: object) => tool(kubeconfig, policyOf(name, match));
      await write(legacy);
      await expect(write({ kinds: ['Lease'] })).rejects.toThrow(allLocks);
      await expect(write({ ...legacy, names: null })).rejects.toThrow(allLocks);
      await write({ ...legacy, names: ['*'] });
      await write({ kinds: ['Lease'] });
    },
  );

  // `kubectl edit` sends such patches.
  it.each([
    [legacy, { names: null }, allLocks],
    [legacy, null, allLocks],
    [legacy, { names: null, name: ['legacy'] }, allLocks],
    [legacy, { names: [] }, 'at least 1 items'],
    [{ kinds: ['ConfigMap'] }, { kinds: null }, allLocks],
    [{ kinds: ['ConfigMap'] }, { kinds: null, names: ['*'] }, 'accepted'],
    [legacy, { kinds: null }, 'accepted'],
    [{ excludeNames: ['legacy'] }, { excludeNames: null }, 'accepted'],
    [{ names: null, kinds: null }, { names: null, kinds: null }, 'accepted'],
  ])('with the match %j and the patch %j: %s', async (before, match, answer) => {
    const { client } = cluster;
    const { metadata, spec } = policyOf('patched', before);
    const path = await createPolicy(client, metadata, spec);
    const contentType = 'application/merge-patch+json';
    const patch = client.request({ method: 'PATCH', path, contentType, body: { spec: { match } } });
    const failure = await failureOf(patch);
    await client.request({ method: 'DELETE', path });
    expect(failure?.message ?? 'accepted').toContain(answer);
  });
});

it('an edit cannot empty a selector beside `namespaces`, but can delete it', async () => {
  const write = (match: object) => apply(kubeconfig, auditing('beside', { match: { ...inLab, ...match } }));
  await write(selected);
  await expect(write({ namespaceSelector: { matchLabels: {} } })).rejects.toThrow(
    'delete `namespaceSelector`',
  );
  await write({});
});

describe('with OpenTofu', { tags: 'trial', timeout }, () => {
  it('a slip in the scope is not stored', () => expectRejected(byOpenTofu, 'tofu'));

  it('a blank scope is not stored', () =>
    expect(byOpenTofu(kubeconfig, auditing('tofu-blank', { match: { namespaces: null } }))).rejects.toThrow(
      noScope,
    ));

  it('an edit can empty a field', () => expectEmptied(byOpenTofu, 'tofu-emptied'));
});

// Each test goes on from the one before it.
describe.runIf(isInHistory(lastReleaseWithoutScopes))('a stored policy without a scope', { timeout }, () => {
  const match = { excludeNamespaces: ['prod'] };

  const patchStatus = (name: string, status: object) =>
    run(
      'patch',
      `clockpol/${name}`,
      '--subresource=status',
      '--type=merge',
      `-p=${JSON.stringify({ status })}`,
    );

  beforeAll(async () => {
    await run('delete', 'clusterlockpolicies,lockpolicies', '-A', '--all');
    await underFormerCrd(kubeconfig, async () => {
      for (const [name, tool] of tools)
        await tool(kubeconfig, auditing(name, { match, exempt: { users: ['sam'], groups: ['sre'] } }));
      await apply(kubeconfig, auditing('bare', {}));
      await apply(kubeconfig, auditing('invalid', { match: { namespaces: null } }));
    });
  }, timeout);

  it.each(tools)('can be edited with %s', async (name, tool) => {
    const edited = auditing(name, { match, exempt: { groups: ['sre'] } });
    await tool(kubeconfig, edited);
    expect(await specOf(name)).toEqual(edited.spec);
  });

  it('can be labelled, and its status can be written', async () => {
    expect(await run('label', 'clusterlockpolicy/bare', 'team=a')).toContain('labeled');
    expect(await patchStatus('bare', { locksMatched: 1 })).toContain('patched');
  });

  it.each([
    null,
    { namespaces: null },
    { excludeNamespaces: null },
    { namespaceSelector: null },
    { namespaceSelector: { matchLabels: null, matchExpressions: null } },
  ])('with the blank match %j gets a status, and can be corrected', async (blank) => {
    await underFormerCrd(kubeconfig, () => applyOnServer(kubeconfig, auditing('blank', { match: blank })));
    expect(await patchStatus('blank', { locksMatched: 1 })).toContain('patched');
    expect(await run('label', 'clusterlockpolicy/blank', 'team=a')).toContain('labeled');
    await applyOnServer(kubeconfig, auditing('blank', { match: inLab }));
    await run('delete', 'clusterlockpolicy/blank');
  });

  it('can be restored once the reference’s command has added the line, unless it is invalid', async () => {
    const lastTransitionTime = '2026-01-02T03:04:05Z';
    const invalid = {
      type: 'Invalid',
      status: 'True',
      reason: 'FieldInvalid',
      message: '',
      lastTransitionTime,
    };
    await patchStatus('invalid', { observedGeneration: 1, conditions: [invalid] });
    await apply(kubeconfig, auditing('scoped', { match: inLab }));
    await apply(kubeconfig, auditing('selected', { match: selected }));
    const local = { name: 'local', namespace: 'lab' };
    await apply(kubeconfig, { ...auditing('local', {}), kind: 'LockPolicy', metadata: local });
    const kinds = 'clusterlockpolicies,lockpolicies';
    const exported = await withScopes(await run('get', kinds, '-A', '-o=yaml'));
    await run('delete', kinds, '-A', '--all');
    await expect(kubectl(kubeconfig, ['create', '-f', '-'], exported)).rejects.toThrow(
      '"invalid" is invalid',
    );
    const columns = '-o=jsonpath={range .items[*]}{.metadata.name}={.spec.match.namespaces[*]} {end}';
    expect(await run('get', kinds, '-A', columns)).toBe(
      'bare=* helm=* kubectl=* scoped=lab selected= server-side=* local= ',
    );
  });
});
