/** The Helm chart, as Helm renders it: the same objects as the kustomize base and its components. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { listAt, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { placeholderDigest } from '../../src/inspect/cluster/checks/no-image.ts';
import { ownVersion } from '../../src/runtime/version.ts';
import { renderedChart, switches, unversionedIfAnchor } from '../../tools/chart.ts';
import { helm } from '../../tools/helm.ts';
import { objectsIn, objectsWith } from '../../tools/render.ts';
import { read, root } from '../project/style/tree.ts';
import { describeObject } from './support/manifests.ts';
import { optOuts } from '../kind/support/company.ts';

const chart = join(root, 'charts/lockwarden');
/** LIMIT: Helm is built once, which takes some minutes on a busy machine. */
const buildTimeoutMs = 900_000;

async function chartWith(...settings: readonly string[]): Promise<readonly JsonObject[]> {
  const flags = settings.map((setting) => (setting.startsWith('--') ? setting : `--set=${setting}`));
  // The chart rejects the registry that the manifests name.
  const text = await template('--set=image.repository=own.example/lockwarden/lockwarden', ...flags);
  return objectsIn(text.replace(/"own\.example\/([^"]+)/, `"ghcr.io/$1${placeholderDigest}`));
}

function template(...flags: readonly string[]): Promise<string> {
  return helm('template', 'lockwarden', chart, '--namespace=default', ...flags);
}

function ofKind(objects: readonly JsonObject[], kind: string): readonly JsonObject[] {
  return objects.filter((each) => each['kind'] === kind);
}

/** Indexes objects by name, and sorts unordered lists. */
function comparable(objects: readonly JsonObject[]): JsonObject {
  const text = JSON.stringify(objects.map(unversionedIfAnchor), (key, value: unknown) => {
    if (key !== 'env' && key !== 'ports' && key !== 'args') return value;
    return (value as unknown[]).toSorted((one, other) =>
      JSON.stringify(one).localeCompare(JSON.stringify(other)),
    );
  });
  return Object.fromEntries((JSON.parse(text) as JsonObject[]).map((each) => [describeObject(each), each]));
}

describe('the Helm chart', { timeout: buildTimeoutMs }, () => {
  it('is up to date', async () => {
    for (const [path, text] of await renderedChart()) expect(read(path), 'run `npm run render`').toBe(text);
  });

  it('installs what kustomize does', async () =>
    expect(comparable(await chartWith())).toEqual(comparable(await objectsWith([]))));

  it.each(Object.entries(switches))('%s does what the component %s does', async (value, component) =>
    expect(comparable(await chartWith(`${value}=true`))).toEqual(comparable(await objectsWith([component]))),
  );

  it.each([
    ['gke=true', ['gke']],
    ['autopilot=true,ha=true', ['autopilot', 'ha']],
    ['flowControl=false', ['no-flow-control']],
    ['--kube-version=v1.34.1-gke.1000', ['no-flow-control']],
  ])('%s does what the components %j do', async (setting, components) =>
    expect(comparable(await chartWith(setting))).toEqual(comparable(await objectsWith(components))),
  );

  it.each([
    [['--namespace=platform', 'auditOnly=true'], "'Audit'"],
    [['--namespace=platform'], "'Deny'"],
    [['auditOnly=true'], "'Deny'"],
  ])(
    'with %j, the warning about the label takes %s for the mode without it',
    async (settings, expression) => {
      const objects = await chartWith(...settings);
      const policy = objects.find(
        (each) => describeObject(each) === 'ValidatingAdmissionPolicy/lockwarden-mode',
      );
      expect(listAt(policy, 'spec', 'variables')).toContainEqual({ name: 'unlabelled', expression });
    },
  );

  it('addOns adds the policy of the component add-ons to the others', async () => {
    const specsIn = (objects: readonly JsonObject[]) =>
      ofKind(objects, 'ClusterLockPolicy').map((each) => [describeObject(each), each['spec']]);
    const entry = (name: string) => `--set-json=policies=[{"name":"${name}","spec":{}}]`;
    const wanted = specsIn(await objectsWith(['add-ons']));
    expect(specsIn(await chartWith('addOns=true,policies=null'))).toEqual(wanted);
    expect(specsIn(await chartWith('addOns=true', entry('own')))).toEqual([
      ['ClusterLockPolicy/own', {}],
      ...wanted,
    ]);
    await expect(chartWith('addOns=true', entry('add-ons'))).rejects.toThrow('another name');
  });

  it.each([
    ['addOns=true', true],
    ['--namespace=kube-system', true],
    ['--set-json=policies=[{"name":"a","spec":{"match":{"namespaces":["kube-system"]}}}]', true],
    [
      '--set-json=policies=[{"name":"a","spec":{"match":{"namespaces":["kube-system"]},"enforcement":"Audit"}}]',
      false,
    ],
    ['--set-json=policies=[{"name":"a","spec":{"enforcement":"Deny"}}]', false],
  ])('lets the stand-in cover kube-system only if needed: %s', async (setting, isCovered) => {
    const binding = comparable(await chartWith(setting))[
      'ValidatingAdmissionPolicyBinding/lockwarden-stand-in'
    ];
    const [term] = listAt(binding, 'spec', 'matchResources', 'namespaceSelector', 'matchExpressions');
    expect(listAt(term, 'values')).toEqual(['kube-node-lease', ...(isCovered ? [] : ['kube-system'])]);
  });

  it.each([
    ['extraArgs={--generate-policies=false}', ['lockwarden-heartbeat', 'lockwarden-stand-in']],
    ['env.LOCKWARDEN_STAND_IN=false', ['lockwarden-heartbeat']],
  ])('with %s, binds the stand-in only by %j', async (setting, names) => {
    const bindings = ofKind(await chartWith(setting), 'ValidatingAdmissionPolicyBinding');
    const ofStandIn = bindings.filter((each) =>
      /guard|switch/.test(String(objectAt(each, 'spec')['policyName'])),
    );
    expect(ofStandIn.map((each) => objectAt(each, 'metadata')['name'])).toEqual(names);
  });

  it('describes each admission object', async () => {
    const objects = await chartWith('failover=true,fences=true,mutatingAnchor=true');
    const admission = objects.filter((each) => each['apiVersion'] === 'admissionregistration.k8s.io/v1');
    expect(admission).toHaveLength(19);
    for (const each of admission)
      expect(objectAt(each, 'metadata', 'annotations')['kubernetes.io/description']).toMatch(/\w \w.*\.$/);
  });

  it('lets values override the choices for a platform', async () => {
    const objects = await chartWith('autopilot=true,flowControl=true,port=8443,resources.requests.cpu=1');
    expect(ofKind(objects, 'FlowSchema')).toHaveLength(3);
    expect(listAt(ofKind(objects, 'Deployment')[0], 'spec', 'template', 'spec', 'containers')).toMatchObject([
      {
        env: expect.arrayContaining([{ name: 'LOCKWARDEN_PORT', value: '8443' }]) as unknown,
        ports: [{ name: 'webhook', containerPort: 8443 }, { name: 'health' }],
        resources: { requests: { cpu: 1 } },
      },
    ]);
    const [reviews] = listAt(ofKind(objects, 'NetworkPolicy')[0], 'spec', 'ingress');
    expect(listAt(reviews, 'ports')).toContainEqual({ port: 8443, protocol: 'TCP' });
  });

  it('renders policies as ordinary objects for Argo CD, which does not compare hooks', async () => {
    const objects = await chartWith('--set-json=policies=[{"name":"teams","spec":{"enforcement":"Deny"}}]');
    const annotations = ofKind(objects, 'ClusterLockPolicy').map((each) =>
      objectAt(each, 'metadata', 'annotations'),
    );
    expect(annotations).toEqual([{}]);
  });

  it.each([
    [[], 2],
    [['--include-crds', '--api-versions=apps/v1/Deployment'], 2],
    [['--include-crds', '--api-versions=apps/v1/Deployment', 'fences=true'], 3],
    [['--include-crds', 'crds.enabled=false'], 0],
  ])('prints each CRD at most once with %j', async (flags, count) =>
    expect(ofKind(await chartWith(...flags), 'CustomResourceDefinition')).toHaveLength(count),
  );

  it('combines values in the same way as components', async () => {
    const values = ['auditOnly', 'clientCa', 'hostNetwork', 'openshift', 'fences', 'readApi'];
    const components = values.map((value) => switches[value] ?? '');
    const objects = await chartWith(...values.map((value) => `${value}=true`));
    expect(comparable(objects)).toEqual(comparable(await objectsWith(components)));
  });

  it('never names an image that anybody might publish', async () => {
    const digest = `sha256:${'0'.repeat(64)}`;
    await expect(template()).rejects.toThrow('set image.repository');
    for (const setting of [
      'image.tag=v1',
      'image.repository=ghcr.io/lockwarden/lockwarden',
      'global.imageRegistry=ghcr.io',
      'global.imageRegistry=docker.io',
      'global.imageRegistry=mirror.example',
    ])
      await expect(template(`--set=${setting}`)).rejects.toThrow('set image.repository');
    expect(await template(`--set=image.digest=${digest}`)).toContain(`/lockwarden/lockwarden@${digest}"`);
    expect(await template('--set=global.imageRegistry=mirror.example,image.repository=team/guard')).toContain(
      `"mirror.example/team/guard:${ownVersion()}"`,
    );
  });

  it('accepts an image, settings and a node selector', async () => {
    const digest = `sha256:${'0'.repeat(64)}`;
    const settings = [`image.digest=${digest}`, 'env.LOCKWARDEN_LOG_LEVEL=debug', 'nodeSelector.role=system'];
    const deployment = (await chartWith(...settings)).find(({ kind }) => kind === 'Deployment');
    const pod = objectAt(objectAt(objectAt(deployment, 'spec'), 'template'), 'spec');
    expect(pod).toMatchObject({
      nodeSelector: { role: 'system', 'kubernetes.io/os': 'linux' },
      containers: [
        {
          image: expect.stringContaining(`/lockwarden/lockwarden@${digest}`) as unknown,
          env: expect.arrayContaining([{ name: 'LOCKWARDEN_LOG_LEVEL', value: 'debug' }]) as unknown,
        },
      ],
    });
  });

  it('rejects unknown values and unsupported combinations', async () => {
    await expect(chartWith('highAvailability=true')).rejects.toThrow('highAvailability');
    await expect(chartWith('hostNetwork=true,port=10250')).rejects.toThrow('kubelet');
    await expect(chartWith('port=8080')).rejects.toThrow('already uses');
    await expect(chartWith('ha=maybe')).rejects.toThrow('ha');
    await expect(chartWith('ha=true', 'replicaCount=2')).rejects.toThrow('would block every drain');
    await expect(chartWith('image.repository=registry.example/lockwarden:1.0')).rejects.toThrow('repository');
    await expect(chartWith(`image.tag=sha256:${'0'.repeat(64)}`)).rejects.toThrow('tag');
  });

  it('gives anchors no version, over which an upgrade could conflict with kubectl', async () => {
    const versions = (await chartWith('mutatingAnchor=true'))
      .filter((each) => textAt(each, 'metadata', 'name') === 'lockwarden-anchor')
      .map((each) => textAt(each, 'metadata', 'labels', 'app.kubernetes.io/version'));
    expect(versions).toEqual(['', '', '', '']);
  });

  it('keeps policies and anchors when it is uninstalled or pruned', async () => {
    const kept = (await chartWith('fences=true', 'mutatingAnchor=true')).filter(
      (each) => textAt(each, 'metadata', 'annotations', 'helm.sh/resource-policy') === 'keep',
    );
    expect(kept.map(describeObject).toSorted()).toEqual([
      'CustomResourceDefinition/clusterlockpolicies.lockwarden.dev',
      'CustomResourceDefinition/lockfences.lockwarden.dev',
      'CustomResourceDefinition/lockpolicies.lockwarden.dev',
      'MutatingAdmissionPolicy/lockwarden-anchor',
      'MutatingAdmissionPolicyBinding/lockwarden-anchor',
      'ValidatingAdmissionPolicy/lockwarden-anchor',
      'ValidatingAdmissionPolicyBinding/lockwarden-anchor',
    ]);
    for (const each of kept) {
      expect(objectAt(each, 'metadata', 'annotations')).toMatchObject({
        'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false',
        'kustomize.toolkit.fluxcd.io/prune': 'disabled',
      });
    }
  });

  it('explains each value in its README', () => {
    const { properties } = JSON.parse(read('charts/lockwarden/values.schema.json')) as JsonObject;
    const readme = read('charts/lockwarden/README.md');
    const names = Object.keys(objectAt(properties));
    expect(names.filter((name) => !new RegExp(`\`${name}[.\`]`).test(readme))).toEqual([]);
  });
});

describe('another namespace', { timeout: buildTimeoutMs }, () => {
  const values = ['certManager', 'failover', 'fences', 'readApi', 'serviceMonitor'];
  const settings = values.map((value) => `${value}=true`);

  it.each(['--namespace=platform', 'namespaceOverride=platform'])(
    'is the same with %s as with kustomize, and is not claimed',
    async (setting) => {
      const components = values.map((value) => switches[value] ?? '');
      const kustomized = await objectsWith(components, 'platform');
      expect(JSON.stringify(kustomized)).not.toContain('lockwarden-system');
      const expected = kustomized.filter(({ kind }) => kind !== 'Namespace').map(withoutNeedlessNamespace);
      expect(comparable(await chartWith(...settings, setting))).toEqual(comparable(expected));
    },
  );

  it('is also that of the alert for absent metrics', async () => {
    const rules = ofKind(await objectsWith(['../monitoring'], 'platform'), 'PrometheusRule');
    expect(JSON.stringify(rules)).not.toContain('lockwarden-system');
    expect(
      ofKind(await chartWith('prometheusRule.enabled=true', '--namespace=platform'), 'PrometheusRule'),
    ).toEqual(rules);
  });

  it('may have a name that looks like a number', async () =>
    expect(ofKind(await chartWith('--namespace=123'), 'Deployment')).toMatchObject([
      { metadata: { namespace: '123' } },
    ]));

  it.each(['platform', 'lockwarden-system'])(
    'gets auditOnly as a flag, if it is the release’s: %s',
    async (name) => {
      const objects = await chartWith(`--namespace=${name}`, 'auditOnly=true');
      expect(ofKind(objects, 'Namespace')).toEqual([]);
      expect(JSON.stringify(ofKind(objects, 'Deployment'))).toContain('"--enforcement=Audit"');
    },
  );
});

/** kustomize gives a namespace to kinds that it does not know. API servers ignore it on these. */
function withoutNeedlessNamespace(object: JsonObject): JsonObject {
  if (!/AdmissionPolicy|FlowSchema|PriorityLevel/.test(textAt(object, 'kind'))) return object;
  return { ...object, metadata: { ...objectAt(object, 'metadata'), namespace: undefined } };
}

describe('the usual values', { timeout: buildTimeoutMs }, () => {
  it('reach the Deployment', async () => {
    const objects = await chartWith(
      'replicaCount=0,resources.limits.memory=2Gi,priorityClassName=high,extraArgs={--inspect-renewals}',
      'image.pullPolicy=Always,global.imageRegistry=registry.example:5000,global.imagePullSecrets[0].name=mirror',
      'podAnnotations.scrape=true,podLabels.team=a,podLabels.app\\.kubernetes\\.io/name=other',
      '--set-json=affinity={"nodeAffinity":{}}',
      'topologySpreadConstraints[0].topologyKey=rack',
    );
    const spec = objectAt(ofKind(objects, 'Deployment')[0], 'spec');
    expect(spec).toMatchObject({
      replicas: 0,
      template: {
        metadata: {
          annotations: { scrape: 'true' },
          labels: { team: 'a', 'app.kubernetes.io/name': 'lockwarden' },
        },
        spec: {
          priorityClassName: 'high',
          imagePullSecrets: [{ name: 'mirror' }],
          topologySpreadConstraints: [{ topologyKey: 'rack' }],
          containers: [
            {
              image: `registry.example:5000/lockwarden/lockwarden:${ownVersion()}`,
              imagePullPolicy: 'Always',
              args: expect.arrayContaining(['serve', '--inspect-renewals']) as unknown,
              resources: { limits: { memory: '2Gi' }, requests: { cpu: '100m', memory: '128Mi' } },
            },
          ],
        },
      },
    });
    expect(objectAt(spec, 'template', 'spec', 'affinity')).toEqual({ nodeAffinity: {} });
    expect(ofKind(objects, 'ResourceQuota')).toEqual([]);
  });

  it('may ask for a mesh or an agent, and leave the others declined', async () => {
    const objects = await chartWith(
      'podLabels.sidecar\\.istio\\.io/inject=true,podAnnotations.linkerd\\.io/inject=enabled',
    );
    expect(objectAt(ofKind(objects, 'Deployment')[0], 'spec', 'template', 'metadata')).toMatchObject({
      labels: { ...optOuts.labels, 'sidecar.istio.io/inject': 'true' },
      annotations: { ...optOuts.annotations, 'linkerd.io/inject': 'enabled' },
    });
  });

  it('may be large numbers, and names of pull secrets', async () => {
    const objects = await chartWith(
      '--set-json=env={"LARGE":1000000},podLabels={"day":20260301,"share":0.5}',
      'global.imagePullSecrets={mirror},image.repository=localhost:5000/lockwarden',
    );
    expect(objectAt(ofKind(objects, 'Deployment')[0], 'spec', 'template')).toMatchObject({
      metadata: { labels: { day: '20260301', share: '0.5' } },
      spec: {
        imagePullSecrets: [{ name: 'mirror' }],
        containers: [{ env: expect.arrayContaining([{ name: 'LARGE', value: '1000000' }]) as unknown }],
      },
    });
  });

  it.each([
    ['env.LOCKWARDEN_GENERATE_POLICIES=false', false],
    ['extraArgs={--generate-policies=false}', false],
    ['--set-string=extraArgs={--generate-policies,false,--fences}', false],
    ['env.LOCKWARDEN_GENERATE_POLICIES=false,extraArgs={--generate-policies}', true],
    ['extraArgs={--stand-in=false}', true],
  ])('grant the permission to write the stand-in only if replicas need it: %s', async (setting, isNeeded) => {
    const rule = ofKind(await chartWith(setting), 'ClusterRole')
      .flatMap((role) => listAt(role, 'rules'))
      .find((each) => listAt(each, 'resourceNames').includes('lockwarden-switch'));
    expect(listAt(rule, 'verbs')).toEqual(['get', 'list', 'watch', ...(isNeeded ? ['update'] : [])]);
  });

  it('leave out the CRDs and the NetworkPolicy', async () => {
    const kinds = (await chartWith('crds.enabled=false,networkPolicy.enabled=false')).map(({ kind }) => kind);
    expect(kinds).not.toContain('CustomResourceDefinition');
    expect(kinds).not.toContain('NetworkPolicy');
  });

  it('change the ports and callers of the NetworkPolicy', async () => {
    const settings =
      'networkPolicy.apiServerPorts={7443},networkPolicy.webhookFrom[0].ipBlock.cidr=192.0.2.0/28';
    const spec = objectAt(ofKind(await chartWith(settings), 'NetworkPolicy')[0], 'spec');
    expect(listAt(spec, 'egress')[0]).toEqual({ ports: [{ port: 7443, protocol: 'TCP' }] });
    expect(listAt(spec, 'ingress')[0]).toMatchObject({ from: [{ ipBlock: { cidr: '192.0.2.0/28' } }] });
  });

  it('add the alerts and the dashboard of manifests/monitoring', async () =>
    expect(comparable(await chartWith('prometheusRule.enabled=true,dashboard.enabled=true'))).toEqual(
      comparable(await objectsWith(['../monitoring'])),
    ));

  it('keep Flux from replacing the variables of the dashboard', async () => {
    const all = await chartWith(
      'prometheusRule.enabled=true,dashboard.enabled=true,fences=true,failover=true',
    );
    expect(all.filter((each) => JSON.stringify(each).includes('${'))).toMatchObject([
      { metadata: { annotations: { 'kustomize.toolkit.fluxcd.io/substitute': 'disabled' } } },
    ]);
  });

  it('label what Prometheus and Grafana select', async () => {
    const kinds = {
      serviceMonitor: 'ServiceMonitor',
      prometheusRule: 'PrometheusRule',
      dashboard: 'ConfigMap',
    };
    const settings = Object.keys(kinds).map(
      (value) => `${value}.enabled=true,${value}.labels.release=${value}`,
    );
    const objects = await chartWith(...settings);
    for (const [value, kind] of Object.entries(kinds))
      expect(ofKind(objects, kind)).toMatchObject([{ metadata: { labels: { release: value } } }]);
  });

  it('may be missing, as after --reuse-values from an earlier chart', async () => {
    const added = ['global', 'resources', 'priorityClassName', 'podLabels', 'podAnnotations', 'crds'];
    const missing = [...added, 'networkPolicy', 'prometheusRule', 'dashboard', 'image.pullPolicy'];
    expect(await chartWith(...missing.map((value) => `${value}=null`))).toEqual(await chartWith());
  });
});
