import { expect, it } from 'vitest';
import type { JsonObject } from '../../../../../src/general/json.ts';
import { startMs } from '../../../../support/extras/diagnosis/diagnosis.ts';
import { expired, flags, settingOf, stepsOf } from './support.ts';

const container = { args: flags('15s', '10s') };
const helm = { annotations: { 'meta.helm.sh/release-name': 'shop' } };
const fieldsV1 = { 'f:spec': { 'f:template': { 'f:spec': { 'f:containers': {} } } } };
const writtenBy = (manager: string) => ({ managedFields: [{ manager, operation: 'Apply', fieldsV1 }] });

it.each<[RegExp, JsonObject]>([
  [/Helm manages.*values of its release shop/, helm],
  [/Helm manages/, { labels: { 'app.kubernetes.io/managed-by': 'Helm' } }],
  [/Flux.*HelmRelease store/, { ...helm, labels: { 'helm.toolkit.fluxcd.io/name': 'store' } }],
  [/Flux.*Kustomization apps/, { labels: { 'kustomize.toolkit.fluxcd.io/name': 'apps' } }],
  [
    /Argo CD.*Application shop\./,
    { annotations: { 'argocd.argoproj.io/tracking-id': 'shop:apps/Deployment:team/orders' } },
  ],
  [/Argo CD/, writtenBy('argocd-controller')],
  [/operator.*the Shop main/, { ...helm, ownerReferences: [{ kind: 'Shop', name: 'main' }] }],
  [/Subscription/, { ownerReferences: [{ kind: 'ClusterServiceVersion' }] }],
  [
    /else in the ClusterServiceVersion pg\.v1/,
    { ownerReferences: [{ kind: 'ClusterServiceVersion', name: 'pg.v1' }] },
  ],
  [/provider/, { ...helm, ...writtenBy('eks') }],
  [/provider/, { labels: { 'addonmanager.kubernetes.io/mode': 'Reconcile' } }],
  [/Terraform manages/, writtenBy('Terraform')],
])('gives the values and no patch: %s', (place, metadata) => {
  const { text, command } = settingOf({ container, metadata }) ?? {};
  expect(command).toBeNull();
  expect(text).toContain('--leader-elect-lease-duration=135s (now 15s)');
  expect(text).toMatch(place);
});

it.each<JsonObject>([
  { labels: { 'app.kubernetes.io/managed-by': 'kustomize' } },
  { managedFields: [{ manager: 'kube-controller-manager', fieldsV1: { 'f:status': {} } }] },
  writtenBy('kubectl'),
])('patches a workload with %j', (metadata) =>
  expect(settingOf({ container, metadata })?.command).toContain('patch deployment/orders'),
);

it('warns of the next server-side apply', () =>
  expect(settingOf({ container, metadata: writtenBy('kubectl') })?.text).toContain('fails with a conflict'));

it('names the values of a known chart', () =>
  expect(settingOf({ name: 'cert-manager-controller', container, metadata: helm })?.text).toContain(
    'global.leaderElection.leaseDuration=135s',
  ));

it('patches no probe of a managed workload', () => {
  const [first] = stepsOf({
    loss: { ...expired, leaseMs: 60_000, vacantMs: startMs + 600_000 },
    facts: [
      { kind: 'probeKill', pod: 'team/a', atMs: startMs, message: 'Container main failed liveness probe' },
    ],
    container: { livenessProbe: {} },
    metadata: helm,
  });
  expect(first).toEqual({
    text: expect.stringMatching(/failureThreshold.*Helm manages/) as string,
    command: null,
  });
});
