/** `lockwarden install` on an API server without controllers, so each run is interrupted at a wait. test/kind/command.test.ts has pods. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { processIo } from '../../src/commands/cli/io.ts';
import { runInstallCommand } from '../../src/commands/install/command.ts';
import { componentNames } from '../../src/commands/install/components.ts';
import { kubeconfigOf } from '../../src/inspect/cluster/reading/connect.ts';
import { kubectl as runPinned, objectsOf, pinCluster } from '../../src/commands/install/kubectl.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { runStatusCommand } from '../../src/commands/status/status.ts';
import { locateInstallation } from '../../src/commands/uninstall/locate.ts';
import { listAt, textAt } from '../../src/general/json.ts';
import type { KubeClient } from '../../src/kube-client/client.ts';
import type { Deployment } from '../../src/kube-client/objects.ts';
import { getOrThrow, patch } from '../../src/kube-client/requests.ts';
import type * as shipped from '../../src/commands/install/shipped.ts';
import { isInstalled } from '../../tools/run.ts';
import { optOuts } from '../kind/support/company.ts';
import { read, root } from '../project/style/tree.ts';
import { startCluster } from './support/cluster.ts';
import { deploymentPlace } from '../../src/inspect/cluster/reading/installation.ts';

// Every run would bundle the same sources again.
vi.mock('../../src/commands/install/shipped.ts', async (original) => {
  const real = await original<typeof shipped>();
  let program: ReturnType<typeof real.shippedProgram> | undefined;
  return { ...real, shippedProgram: () => (program ??= real.shippedProgram()) };
});

type Flags = Partial<Parameters<typeof runInstallCommand>[0]>;

const namespace = 'guard';
let controlPlane: ControlPlane;
let client: KubeClient;

function kubectl(line: string, input = ''): string {
  const args = [`--kubeconfig=${controlPlane.kubeconfig}`, '-n', namespace, ...line.split(' ')];
  return execFileSync('kubectl', args, { input, encoding: 'utf8', stdio: 'pipe', maxBuffer: 2 ** 24 });
}

const deployment = (): Promise<Deployment> => getOrThrow(client, deploymentPlace(namespace));
const podOf = async () => (await deployment()).spec!.template!.spec!;
const programSecrets = (): readonly string[] =>
  kubectl('get secrets -o=name -l=app.kubernetes.io/component=program').split('\n').filter(Boolean);
const enforcement = (): string =>
  kubectl(String.raw`get namespace guard -o=jsonpath={.metadata.labels.lockwarden\.dev/enforcement}`);

/** Reports the rollout as done, and ends the run where it waits for replicas. Resolves to its output. */
async function install(flags: Flags = {}, onOutput?: () => void): Promise<string> {
  let text = '';
  const stream = {
    write: (more: string) => {
      text += more;
      onOutput?.();
    },
  };
  const interrupted = new Error('interrupted');
  const sleep = async (): Promise<void> => {
    if (text.includes('waiting for')) throw interrupted;
    const { metadata, spec } = await deployment();
    const replicas = spec!.replicas!;
    const status = {
      observedGeneration: metadata!.generation!,
      replicas,
      updatedReplicas: replicas,
      readyReplicas: replicas,
      availableReplicas: replicas,
    };
    await patch(client, { ...deploymentPlace(namespace), subresource: 'status' }, { status });
  };
  const options = { kubeconfig: controlPlane.kubeconfig, namespace, findsOwnNamespace: true, ...flags };
  await runInstallCommand(options, { ...processIo(), stdout: stream, stderr: stream, sleep }).catch(
    (error: unknown) => {
      if (error !== interrupted) throw error;
    },
  );
  return text;
}

async function statusText(): Promise<string> {
  let text = '';
  const stdout = { write: (more: string) => (text += more) };
  const { kubeconfig } = controlPlane;
  await runStatusCommand(
    { kubeconfig, namespace, output: 'table', wait: false, timeout: '1s' },
    { ...processIo(), stdout },
  );
  return text.replaceAll(/\s+/g, ' ');
}

/** Beside the cluster's kubeconfig, so it is deleted with that. */
function fileWith(name: string, text: string): string {
  const path = `${controlPlane.kubeconfig}.${name}`;
  writeFileSync(path, text);
  return path;
}

describe.runIf(isInstalled('kubectl'))('lockwarden install', () => {
  beforeAll(async () => {
    ({ controlPlane, client } = await startCluster());
  });

  afterAll(async () => {
    client.close();
    await controlPlane.stop();
  });

  test('knows every component', () =>
    expect(componentNames.toSorted()).toEqual(
      [...readdirSync(join(root, 'manifests/components')), 'monitoring'].sort(),
    ));

  const first = {
    findsOwnNamespace: false,
    auditOnly: true,
    component: ['gke', 'failover', 'fences'],
    nodeImage: 'mirror.example/node:24',
  };

  test('prints manifests for `kubectl apply`, without a cluster and without the placeholder', async () => {
    const manifests = await install({ ...first, print: true, kubeconfig: '/missing' });
    expect(manifests).not.toContain('ghcr.io');
    expect(manifests).toMatch(
      /^# These manifests are audit-only .*delete its line\.\n# .*end the rejections/,
    );
    expect(kubectl('apply -f -', manifests)).toContain('deployment.apps/lockwarden created');
  });

  test('changes no pod if nothing has changed, and keeps the settings without their flags', async () => {
    const before = (await deployment()).spec;
    const said = await install();
    expect(said).toContain(
      'Namespace: guard\nComponents: audit-only, failover, fences, gke\nImage: mirror.example/node:24,',
    );
    expect(said).not.toMatch(/Stored|Keeping/);
    expect((await deployment()).spec).toEqual(before);
  });

  test('keeps what was edited in the printed manifests', async () => {
    const manifests = await install({ ...first, print: true });
    const edited = objectsOf(manifests.replace('replicas: 2', 'replicas: 3')).find(
      ({ kind }) => kind === 'Deployment',
    );
    kubectl('apply -f -', JSON.stringify(edited));
    expect(await install()).toContain('spec.replicas is 3 (default: 2)');
    expect((await deployment()).spec!.replicas).toBe(3);
  });

  test('lets kubectl check the certificate against the name in the kubeconfig', () => {
    const text = kubectl('config view --raw --flatten').replace(
      /^( +)server:/m,
      '$1tls-server-name: tunnel.example\n$&',
    );
    const flags = { kubeconfig: fileWith('tunnel', text) };
    const own = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } };
    expect(() => runPinned(pinCluster(flags, kubeconfigOf(flags)), ['get'], [own])).toThrow('tunnel.example');
  });

  test('keeps and lists edits, repairs the pod’s security, and names both versions', async () => {
    kubectl('scale deployment lockwarden --replicas=4');
    kubectl('set resources deployment lockwarden -c lockwarden --limits=memory=2Gi');
    const callers = [{ op: 'add', path: '/spec/ingress/0/from', value: [{ podSelector: {} }] }];
    kubectl(
      'apply -f -',
      kubectl(
        `patch networkpolicy lockwarden --dry-run=client -o=json --type=json -p ${JSON.stringify(callers)}`,
      ),
    );
    const specs = () => kubectl('get deployments,networkpolicies -o=jsonpath={.items[*].spec}');
    const before = specs();
    kubectl('patch deployment lockwarden -p {"spec":{"template":{"spec":{"hostNetwork":true}}}}');
    kubectl('label deployment lockwarden --overwrite app.kubernetes.io/version=99.0.0');
    const said = await install();
    expect(specs()).toBe(before);
    expect(said).toContain('Version: from 99.0.0 to ');
    expect(said.match(/(?<=Keeping your edit of the ).*/g)).toEqual([
      'NetworkPolicy: spec.ingress',
      'Deployment: spec.replicas is 4 (default: 2)',
      'Deployment: pod.containers[lockwarden].resources.limits.memory is "2Gi" (default: "512Mi")',
    ]);
  });

  test('changes nothing if a version would be skipped, or would change together with a component', async () => {
    kubectl('label deployment lockwarden --overwrite app.kubernetes.io/version=0.10.0');
    await expect(install()).rejects.toThrow('upgrade from 0.10.0 to 0.11.0 first');
    kubectl('label deployment lockwarden --overwrite app.kubernetes.io/version=0.11.0');
    const before = await deployment();
    await expect(install({ component: ['ha'] })).rejects.toThrow('would also change the version');
    await expect(install({ auditOnly: false })).rejects.toThrow('would also change the version');
    expect([await deployment(), enforcement()]).toEqual([before, 'Audit']);
  });

  test('removes the init container and the emptyDir of earlier pods, whoever has left them', async () => {
    const before = await podOf();
    const volumes = [{ name: 'app', emptyDir: {} }];
    const initContainers = [
      { name: 'unpack', image: 'node', volumeMounts: [{ name: 'app', mountPath: '/app' }] },
    ];
    const left = { spec: { template: { spec: { initContainers, volumes } } } };
    kubectl(`patch deployment lockwarden -p ${JSON.stringify(left)}`);
    await install();
    expect(await podOf()).toEqual(before);
  });

  test('makes the pods decline injection, and keeps a mesh that was asked for', async () => {
    const { spec } = await deployment();
    const earlier = { ...spec!.selector!.matchLabels, 'sidecar.istio.io/inject': 'true' };
    const ops = [
      { op: 'replace', path: '/spec/template/metadata/labels', value: earlier },
      { op: 'replace', path: '/metadata/annotations/lockwarden.dev~1defaults', value: '{"spec":{}}' },
    ];
    kubectl(`patch deployment lockwarden --type=json -p ${JSON.stringify(ops)}`);
    const runs = [await install(), await install()];
    for (const said of runs) expect(said).toContain('sidecar.istio.io/inject is "true" (default: "false")');
    expect((await deployment()).spec!.template!.metadata).toMatchObject({
      annotations: optOuts.annotations,
      labels: { ...optOuts.labels, ...earlier },
    });
  });

  test('goes on after a policy engine has edited the Deployment, and does not adopt its mirror', async () => {
    const containers = [{ name: 'lockwarden', image: 'cache.example/mirror.example/node:24' }];
    const edit = {
      metadata: { labels: { 'app.kubernetes.io/managed-by': 'platform' } },
      spec: { template: { metadata: { annotations: { team: 'a' } }, spec: { containers } } },
    };
    kubectl(`patch deployment lockwarden --field-manager=background-controller -p ${JSON.stringify(edit)}`);
    expect(await locateInstallation(client, { namespace, isGiven: true })).toMatchObject({ obstacle: null });
    expect(await install()).toContain('Image: mirror.example/node:24,');
    expect((await deployment()).spec!.template!.metadata!.annotations).toMatchObject({ team: 'a' });
  });

  // The `script` of other systems has other flags.
  test.runIf(process.platform === 'linux' && isInstalled('script'))(
    'lets kubectl’s login plugin ask at the terminal',
    () => {
      const config = JSON.parse(kubectl('config view --raw --flatten --minify -o=json')) as object;
      const apiVersion = 'client.authentication.k8s.io/v1';
      kubectl('create serviceaccount asked');
      const credential = {
        apiVersion,
        kind: 'ExecCredential',
        status: { token: kubectl('create token asked').trim() },
      };
      const ask = `printf 'Code: ' >&2; read code; test "$code" = 123456 && echo '${JSON.stringify(credential)}'`;
      const exec = { apiVersion, command: 'sh', args: ['-c', ask], interactiveMode: 'Always' };
      const users = listAt(config, 'users').map((each) => ({ name: textAt(each, 'name'), user: { exec } }));
      const cluster = { kubeconfig: fileWith('asking', JSON.stringify({ ...config, users })) };
      const review = { apiVersion: 'authentication.k8s.io/v1', kind: 'SelfSubjectReview' };
      const program = `import { kubectl } from ${JSON.stringify(join(root, 'src/commands/install/kubectl.ts'))};
kubectl(...${JSON.stringify([cluster, ['create', '--validate=false'], [review]])});`;
      const line = `'${process.execPath}' '${fileWith('asking.mjs', program)}'`;
      expect(
        execFileSync('script', ['-qec', line, '/dev/null'], { input: '123456\n', encoding: 'utf8' }),
      ).toContain('Code: ');
    },
  );

  test('restores a deleted Deployment from the record, in the cluster that it has named', async () => {
    kubectl('delete deployment lockwarden');
    const text = kubectl('config view --raw --flatten');
    const kubeconfig = fileWith('switched', text);
    const switchContext = () =>
      fileWith('switched', text.replace(/current-context:.*/, 'current-context: other'));
    expect(await install({ kubeconfig }, switchContext)).toContain(
      'Components: audit-only, failover, fences, gke\nImage: mirror.example/node:24,',
    );
    expect(readFileSync(kubeconfig, 'utf8')).toContain('current-context: other');
    expect((await podOf()).containers![0]!.args).toContain('--fences');
  });

  test('changes nothing if a permission is missing', async () => {
    kubectl('create serviceaccount partial');
    const rules = [
      { apiGroups: ['*'], resources: ['*'], verbs: ['get', 'list'] },
      { apiGroups: ['', 'apps'], resources: ['*'], verbs: ['*'] },
    ];
    kubectl(
      'create -f -',
      JSON.stringify({
        apiVersion: 'rbac.authorization.k8s.io/v1',
        kind: 'ClusterRole',
        metadata: { name: 'partial' },
        rules,
      }),
    );
    kubectl('create clusterrolebinding partial --clusterrole=partial --serviceaccount=guard:partial');
    const config = JSON.parse(kubectl('config view --raw --flatten --minify -o=json')) as {
      users: [{ user: object }];
    };
    config.users[0].user = { token: kubectl('create token partial').trim() };
    const before = await deployment();
    await expect(
      install({ kubeconfig: fileWith('partial', JSON.stringify(config)), component: ['ha'] }),
    ).rejects.toThrow(/nothing was changed, because you may not .*patch validatingwebhookconfigurations/);
    expect(await deployment()).toEqual(before);
  });

  test('keeps the enforcement that was set by hand, until a flag changes it', async () => {
    const after = async (label: string, flags: Flags = {}): Promise<string> => {
      kubectl(`label namespace guard --overwrite lockwarden.dev/enforcement${label}`);
      await install(flags);
      return enforcement();
    };
    expect([await after('=Warn'), await after('-'), await after('=Audit', { auditOnly: false })]).toEqual([
      'Warn',
      '',
      '',
    ]);
  });

  test('gives lockwarden’s token no way to alter the program', () => {
    const [part = ''] = programSecrets();
    const as = '--as=system:serviceaccount:guard:lockwarden --dry-run=server';
    expect(() => kubectl(`delete ${part} ${as}`)).toThrow('cannot delete');
    expect(() => kubectl(`create secret generic ${part.replace('secret/', '')} ${as}`)).toThrow(
      'lockwarden-limits',
    );
    expect(() => kubectl('auth can-i patch deployments --as=system:serviceaccount:guard:lockwarden')).toThrow(
      'Command failed',
    );
    expect(() => kubectl(`annotate clusterrolebinding lockwarden lockwarden.dev/install- ${as}`)).toThrow(
      'forbidden',
    );
    expect(() => kubectl(`patch ${part} -p {"data":{"more":""}}`)).toThrow('immutable');
  });

  test('stores an altered or missing part under a new name, which no kubelet has cached', async () => {
    const before = programSecrets();
    const [altered = '', missing = ''] = before;
    const content = (name: string): string => kubectl(`get ${name} -o=jsonpath={.data}`);
    const real = [altered, missing].map(content);
    kubectl(`delete ${altered} ${missing}`);
    kubectl(`create secret generic ${altered.replace('secret/', '')} --from-literal=a=b`);
    expect(await statusText()).toContain(`Secret ${missing.replace('secret/', '')} is missing`);
    await install();
    expect(await statusText()).not.toContain('cannot start');
    const added = programSecrets().filter((each) => !before.includes(each));
    expect(added.map(content)).toEqual(real);
    const { volumes } = await podOf();
    const used = volumes!
      .flatMap(({ projected }) => projected?.sources ?? [])
      .map(({ secret }) => `secret/${secret!.name!}`);
    expect(used).toEqual([...added, ...before.slice(2)]);
    await install();
    expect((await podOf()).volumes).toEqual(volumes);
  });

  test('changes nothing if a component needs an operator that is missing', async () => {
    const before = await deployment();
    await expect(install({ component: ['cert-manager'] })).rejects.toThrow(
      'the cluster has no Issuer in cert-manager.io/v1',
    );
    expect(await deployment()).toEqual(before);
  });

  test('adds and removes components, and keeps their CRDs', async () => {
    const spec = {
      lock: 'orders',
      candidates: { serviceAccount: 'orders' },
      writes: [{ resources: ['configmaps'] }],
    };
    kubectl(
      'create -f -',
      JSON.stringify({
        apiVersion: 'lockwarden.dev/v1alpha1',
        kind: 'LockFence',
        metadata: { name: 'a' },
        spec,
      }),
    );
    await expect(install({ removeComponent: ['fences'] })).rejects.toThrow('delete your LockFences');
    kubectl('delete lockfence a');
    await install({ component: ['ha'], removeComponent: ['failover', 'fences', 'gke'] });
    expect(await install()).toContain('Components: ha\n');
    const left = kubectl(
      'get clusterroles,crds,validatingadmissionpolicies,prioritylevelconfigurations -o=name',
    );
    expect(left).not.toMatch(/lockwarden-(?:failover|fence|release-only)/);
    expect(left).toMatch(/lockfences.*prioritylevelconfiguration\S*\/lockwarden/s);
  });

  describe('with components and images', { tags: 'trial' }, () => {
    test('adds, keeps and removes the policies for kube-system, and warns of one that ignores audit-only', async () => {
      const policies = () => kubectl('get clusterlockpolicies -o=jsonpath={.items[*].metadata.name}');
      const leftOut = () =>
        kubectl(
          'get validatingadmissionpolicybinding lockwarden-stand-in -o=jsonpath={..matchExpressions[0].values}',
        );
      expect(leftOut()).toBe('["kube-node-lease","kube-system"]');
      kubectl('apply -f -', read('policies/control-plane-guard/policy.yaml'));
      expect(await install()).toContain('Stand-in: also for kube-system');
      expect(leftOut()).toBe('["kube-node-lease"]');
      expect(await install({ auditOnly: true, component: ['add-ons'] })).toContain(
        'control plane are still rejected',
      );
      expect(await install({ component: ['kube-system'] })).not.toContain('overrides');
      expect(policies()).toBe('add-ons control-plane-guard');
      kubectl(
        'patch clusterlockpolicy control-plane-guard --type=merge -p {"spec":{"match":{"names":["own"]}}}',
      );
      expect(await install({ auditOnly: false, removeComponent: ['add-ons', 'monitoring'] })).toContain(
        'Components: ha, kube-system\n',
      );
      expect(kubectl('get clusterlockpolicy control-plane-guard -o=jsonpath={.spec.match.names}')).toBe(
        '["own"]',
      );
      expect(policies()).toBe('control-plane-guard');
    });

    test('restores the policy of a component after the CRDs were deleted', async () => {
      kubectl('delete validatingadmissionpolicybindings -l app.kubernetes.io/component=keep-policies');
      await vi.waitFor(() => kubectl('delete crds -l app.kubernetes.io/part-of=lockwarden'), 30_000);
      expect(await install()).toContain('Restoring the policy of the component kube-system');
      expect(kubectl('get clusterlockpolicies -o=jsonpath={.items[*].metadata.name}')).toBe(
        'control-plane-guard',
      );
    });

    test('fits the budget to kept replicas, whoever has applied it', async () => {
      const budget = () =>
        kubectl('get pdb lockwarden -o=jsonpath={.spec.minAvailable},{.spec.maxUnavailable}');
      kubectl('delete pdb lockwarden');
      kubectl(
        'apply --server-side -f -',
        read('manifests/base/pod-disruption-budget.yaml').replace('lockwarden-system', namespace),
      );
      await install();
      expect(budget()).toBe('2,');
      kubectl('scale deployment lockwarden --replicas=1');
      expect(await install()).toContain('only 1 replica can run');
      expect(budget()).toBe(',1');
    });

    test('changes to an image and keeps it, and removes the program once no ReplicaSet needs it', async () => {
      const { spec } = await deployment();
      const old = {
        apiVersion: 'apps/v1',
        kind: 'ReplicaSet',
        metadata: { name: 'old' },
        spec: { selector: spec!.selector, template: spec!.template },
      };
      kubectl('create -f -', JSON.stringify(old));
      const before = programSecrets();
      await install({ image: 'own.example/lockwarden:1' });
      expect(programSecrets()).toEqual(before);
      kubectl('delete replicaset old');
      expect(await install()).toContain('own.example/lockwarden:1, which stays');
      expect(programSecrets()).toEqual([]);
      const { containers, initContainers, volumes } = await podOf();
      expect([containers![0]!.image, containers![0]!.command, initContainers, volumes]).toEqual([
        'own.example/lockwarden:1',
        undefined,
        undefined,
        undefined,
      ]);
    });

    test.each([
      ['Helm', 'meta.helm.sh/release-name'],
      ['Argo CD', 'argocd.argoproj.io/tracking-id'],
      ['Flux', 'kustomize.toolkit.fluxcd.io/name'],
    ])('leaves an installation by %s alone', async (tool, key) => {
      kubectl(`annotate deployment lockwarden ${key}=platform`);
      const before = await deployment();
      await expect(install({ nodeImage: true })).rejects.toThrow(
        `${tool} manages lockwarden in \`guard\`, so nothing was changed`,
      );
      expect([await deployment(), programSecrets()]).toEqual([before, []]);
      kubectl(`annotate deployment lockwarden ${key}-`);
    });

    test('keeps the components and the image of printed manifests after the Deployment was deleted', async () => {
      const component = ['add-ons', 'ha', 'leases-only'];
      const { nodeImage } = first;
      kubectl('apply -f -', await install({ print: true, findsOwnNamespace: false, component, nodeImage }));
      kubectl('delete deployment lockwarden');
      const text = await install();
      expect(text).toContain('Components: add-ons, ha, leases-only\n');
      expect(text).toContain(`Image: ${nodeImage},`);
      expect(text).not.toContain('permissions');
    });

    test('ends the declaration of a removed component that kubectl has no record of', async () => {
      kubectl('annotate clusterrolebinding lockwarden kubectl.kubernetes.io/last-applied-configuration-');
      await install({ removeComponent: ['ha'] });
      expect(await install()).toContain('Components: add-ons, leases-only\n');
    });

    test('asks once for components that are not declared, and keeps the edits of their policies', async () => {
      kubectl('patch clusterrolebinding lockwarden --type=merge -p {"metadata":{"annotations":null}}');
      kubectl('patch clusterlockpolicy add-ons --type=merge -p {"spec":{"match":{"namespaces":["own"]}}}');
      const before = await deployment();
      await expect(install()).rejects.toThrow('does not declare its components, so nothing was changed');
      expect(await deployment()).toEqual(before);
      const text = await install({
        component: ['add-ons', 'leases-only'],
        removeComponent: ['cert-manager'],
      });
      expect(text).not.toContain('permissions');
      expect(await install()).toContain('Components: add-ons, leases-only\n');
      expect(kubectl('get clusterlockpolicy add-ons -o=jsonpath={.spec.match.namespaces}')).toBe('["own"]');
    });

    test('says which permissions it adds before it applies them', async () => {
      expect(await install({ removeComponent: ['leases-only'] })).toMatch(
        /list and watch on configmaps in the whole cluster\n.*Applying/s,
      );
      expect(await install()).not.toContain('permissions');
    });
  });
});
