/** `status` and `locks` tell add-ons in kube-system from the control plane, and lead to a policy for them. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { runExplainCommand } from '../../../../src/commands/explain/explain.ts';
import { runLocksCommand, type LocksCommandOptions } from '../../../../src/commands/locks/locks.ts';
import { runStatusCommand } from '../../../../src/commands/status/status.ts';
import type { LockRow } from '../../../../src/inspect/cluster/rows/lock-rows.ts';
import { textAt, type JsonObject } from '../../../../src/general/json.ts';
import { kubeSystemWebhookWarning } from '../../../../src/policy/add-ons.ts';
import { apiVersion } from '../../../../src/policy/api.ts';
import { ownWebhookConfigurationApiPath } from '../../../support/paths.ts';
import { podObject } from '../../extras/diagnosis/objects.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { install, metadataOf, ownNamespace } from '../../../support/inspect/installed.ts';
import { resultOf } from '../../../support/commands/io.ts';

const leftOut = [
  'kube-scheduler',
  'aws-cloud-controller-manager',
  'apiserver-abc',
  'k3s-etcd',
  'istio-leader',
];
const policies = `/apis/${apiVersion}/clusterlockpolicies`;

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster);
  store(['issuer', 'scaler']);
  cluster.lists.set('/api/v1/namespaces/certs/pods', [podObject('issuer-0', { namespace: 'certs' })]);
});

function store(addOns: readonly string[]): void {
  cluster.leases(
    'kube-system',
    Object.fromEntries([...leftOut, ...addOns].map((name) => [name, { holder: `${name}-0` }])),
  );
}

function listed(options: Partial<LocksCommandOptions>) {
  const usual = {
    namespace: 'kube-system',
    allNamespaces: false,
    watch: false,
    output: 'table',
    sortBy: 'name',
  } as const;
  return resultOf((io) =>
    runLocksCommand({ kubeconfig, lockwardenNamespace: ownNamespace, ...usual, ...options }, io),
  );
}

async function data() {
  return JSON.parse((await listed({ output: 'json' })).text) as {
    locks: LockRow[];
    addOns?: { policy: string };
  };
}

/** Resolves to the names of the locks that are checked afterwards. */
async function applyAdvice(): Promise<readonly string[]> {
  for (const document of parseAllDocuments((await data()).addOns?.policy ?? '')) {
    const policy = document.toJS() as JsonObject;
    const name = textAt(policy, 'metadata', 'name');
    const others = cluster.lists.get(policies).filter((each) => textAt(each, 'metadata', 'name') !== name);
    cluster.lists.set(policies, [...others, { ...policy, metadata: metadataOf(name) }]);
  }
  return (await data()).locks.filter(({ guarded }) => guarded).map(({ name }) => name);
}

it('status counts them, leaves the rest to `locks`, and still ends with 0', async () => {
  const options = {
    namespace: ownNamespace,
    output: 'table',
    wait: false,
    enforcing: true,
    timeout: '1m',
  } as const;
  const { text, exitCode } = await resultOf((io) => runStatusCommand({ kubeconfig, ...options }, io));
  expect(text).toMatch(/^Protected: .* It does not protect \d other locks?\.\n/);
  expect(text).not.toMatch(/excluded|issuer|scaler/);
  expect(text).toMatch(/lockwarden locks -n kube-system\n$/);
  expect(exitCode).toBe(0);
});

describe('under a policy that only observes kube-system', () => {
  function observe(more: JsonObject = {}): void {
    const webhooks = [{ failurePolicy: 'Ignore', rules: [{ resources: ['leases'] }] }];
    cluster.objects.set(ownWebhookConfigurationApiPath, { metadata: metadataOf('lockwarden'), webhooks });
    const policy = parse(readFileSync('policies/kube-system-observe/policy.yaml', 'utf8')) as {
      spec: JsonObject;
    };
    cluster.lists.set(policies, [
      { ...policy, metadata: metadataOf('observe'), spec: { ...policy.spec, ...more } },
    ]);
  }

  it('status and locks count the same locks as audit only, and raise no alarm', async () => {
    observe();
    const options = {
      namespace: ownNamespace,
      output: 'table',
      wait: false,
      enforcing: true,
      timeout: '1m',
    } as const;
    const status = await resultOf((io) => runStatusCommand({ kubeconfig, ...options }, io));
    const { text } = await listed({});
    const [count] = /\d+ audit only/.exec(text) ?? ['no count'];
    expect(status.text).toContain(`${count}, on purpose`);
    expect(status.exitCode).toBe(0);
    expect(status.text + text).not.toMatch(/can be stolen|add-ons? /);
  });

  it.each([
    ['Ignore', false],
    ['Fail', true],
  ])('explain warns of the failure policy %s: %s', async (failurePolicy, warns) => {
    observe({ failurePolicy });
    const options = { kubeconfig, lockwardenNamespace: ownNamespace, output: 'table' } as const;
    const { text } = await resultOf((io) =>
      runExplainCommand({ ...options, lock: 'lease/kube-system/kube-scheduler' }, io),
    );
    expect(text.includes('`failurePolicy` has no effect')).toBe(warns);
  });
});

it('locks -A lists them, folds the control plane, and finds no problem', async () => {
  const { text, exitCode } = await listed({ allNamespaces: true, failOn: 'any' });
  expect(text).toMatch(/^kube-system +lease\/issuer +certs\/issuer-0 .* not protected/m);
  expect(text).toContain('lists them): 5 in kube-system');
  expect(text).toContain('Next: `lockwarden locks -n kube-system`');
  expect(exitCode).toBe(0);
});

it('warns of providers before the policy, and marks the locks without a pod', async () => {
  const [before = ''] = (await listed({})).text.split('apiVersion:');
  expect(before).toContain(kubeSystemWebhookWarning);
  expect(before.match(/No pod was found for \w+/g)).toEqual(['No pod was found for scaler']);
});

it('advises a policy that covers only them, once, and keeps it when more add-ons come', async () => {
  expect(await applyAdvice()).toEqual(['issuer', 'scaler']);
  expect((await data()).addOns).toBeUndefined();
  const all = ['issuer', 'scaler', ...Array.from({ length: 70 }, (_, index) => `vip-${100 + index}`)];
  store(all);
  expect(await applyAdvice()).toEqual(all);
});

it('advises no policy if lockwarden itself is in kube-system, where none would work', async () => {
  const { text } = await listed({ lockwardenNamespace: 'kube-system', output: 'json' });
  expect(JSON.parse(text)).not.toHaveProperty('addOns');
});
