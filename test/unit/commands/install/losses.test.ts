/** What `install` makes of an installation that has lost its namespace, its CRDs or the declaration of its components. */
import { describe, expect, it } from 'vitest';
import { installRequestOf } from '../../../../src/commands/install/command.ts';
import { readInstalled } from '../../../../src/commands/install/installed.ts';
import {
  describeLosses,
  lostPolicyComponents,
  requireKnownComponents,
} from '../../../../src/commands/install/losses.ts';
import { describeModeChange, requireKnownMode } from '../../../../src/commands/install/mode.ts';
import type { InstallRequest } from '../../../../src/commands/install/plan.ts';
import { pullSecretWarnings } from '../../../../src/commands/install/pull-secret.ts';
import { exitCodeOf } from '../../../../src/runtime/errors.ts';
import { memoryClient } from '../../../support/kube-client/memory-client.ts';

/** By the last two parts of their paths. */
type Objects = Readonly<Record<string, object | undefined>>;

const clientWith = (objects: Objects) =>
  memoryClient(({ url, reply }) => {
    const found = objects[url.pathname.split('/').slice(-2).join('/')];
    reply(found === undefined ? 404 : 200, found ?? {});
  });
const read = (objects: Objects, deleted: object | null = null) =>
  readInstalled(clientWith(objects), 'own', deleted);

const subjects = [{ namespace: 'own' }];
const recorded = (...components: readonly string[]) => {
  const record = JSON.stringify({ components, source: { kind: 'program' } });
  const metadata = { annotations: { 'lockwarden.dev/install': record } };
  return { 'clusterrolebindings/lockwarden': { metadata, subjects } };
};
const unrecorded = { 'clusterrolebindings/lockwarden': { subjects } };
const crds = {
  'customresourcedefinitions/lockpolicies.lockwarden.dev': {},
  'customresourcedefinitions/clusterlockpolicies.lockwarden.dev': {},
};
const audit = { 'lockwarden.dev/enforcement': 'Audit' };
const applied = (labels = {}) => ({
  metadata: { labels: { 'app.kubernetes.io/name': 'lockwarden', ...labels } },
});
const intact = { ...crds, 'namespaces/own': applied() };

describe('the mode', () => {
  async function check(objects: Objects, flags = {}, deleted: object | null = null) {
    const installed = await read(objects, deleted);
    const request = { components: { added: [], removed: [], keepsInstalled: true, ...flags } };
    requireKnownMode(request as unknown as InstallRequest, installed, 'own');
    return installed.components;
  }
  const webhooks = [{ clientConfig: { service: { namespace: 'own' } } }];

  it.each<[string, Objects]>([
    ['the record says audit-only', recorded('audit-only')],
    ['the record does not', recorded()],
    ['there is no record', unrecorded],
    ['only the webhooks are left', { 'validatingwebhookconfigurations/lockwarden': { webhooks } }],
    ['somebody has created an empty namespace', { ...recorded(), 'namespaces/own': {} }],
  ])('is not guessed after the namespace was lost, if %s', async (_, objects) => {
    const error = await check(objects).catch((thrown: unknown) => thrown);
    expect(String(error)).toMatch(/nothing was changed.* --no-audit-only .* --audit-only /s);
    expect(exitCodeOf(error)).toBe(2);
  });

  it.each([{ added: ['audit-only'] }, { removed: ['audit-only'] }, { keepsInstalled: false }])(
    'can be given with %j, and the other components stay',
    async (flags) => expect(await check(recorded('audit-only', 'ha'), flags)).toEqual(['ha']),
  );

  it('needs no flag in a first installation, whatever an uninstalled one was', async () =>
    expect([
      await check({}),
      await check({ ...crds, 'namespaces/own': {} }),
      await check(crds, {}, applied(audit)),
    ]).toEqual([[], [], []]));

  it('follows the label, also of a namespace whose deletion the run has waited for', async () =>
    expect([
      await check({ ...recorded('audit-only'), ...intact }),
      await check(recorded('audit-only'), {}, applied()),
      await check(recorded(), {}, applied(audit)),
      await check({ ...recorded(), 'namespaces/own': { metadata: { labels: audit } } }),
    ]).toEqual([[], [], ['audit-only'], ['audit-only']]));

  it('is named if a run changes it', async () => {
    const change = async (objects: Objects, label: string | null) =>
      describeModeChange(await read(objects), label, 'own').join();
    const enforcing = { ...recorded(), ...intact };
    const auditing = { ...enforcing, 'namespaces/own': applied(audit) };
    expect(await change(enforcing, 'Audit')).toMatch(/^Warning.*namespace own lockwarden.dev\/enforcement-`/);
    expect(await change(auditing, null)).toContain('is off');
    expect(await change(recorded(), null)).toContain('is off');
    expect(await change(recorded(), 'Audit')).toContain('is on');
    expect([
      await change({}, 'Audit'),
      await change(auditing, 'Audit'),
      await change(enforcing, 'Deny'),
    ]).toEqual(['', '', '']);
  });
});

describe('the components', () => {
  const running = { ...intact, 'deployments/lockwarden': {} };
  const bindingWith = (annotations: object, namespace = 'own') => ({
    'clusterrolebindings/lockwarden': { metadata: { annotations }, subjects: [{ namespace }] },
  });
  const declaration = {
    'components.lockwarden.dev/fences': 'false',
    'components.lockwarden.dev/monitoring': 'true',
    'components.lockwarden.dev/of-a-later-version': 'true',
  };

  async function check(objects: Objects, flags = {}): Promise<readonly string[]> {
    const request = installRequestOf({ namespace: 'own', ...flags });
    const installed = await readInstalled(clientWith(objects), 'own', null, request.components.added);
    requireKnownComponents(request, installed, 'own');
    return installed.components;
  }

  it('are the declared ones, whatever an outdated record says', async () => {
    const binding = bindingWith({ ...declaration, 'lockwarden.dev/install': '{"components":["fences"]}' });
    expect(await check({ ...running, ...binding })).toEqual(['../monitoring']);
  });

  it('are the recorded ones if none are declared', async () =>
    expect(await check({ ...running, ...recorded('ha', 'leases-only') })).toEqual(['ha', 'leases-only']));

  it.each<[string, Objects]>([
    ['nothing is declared or recorded', { ...running, ...unrecorded }],
    ['the record is damaged', { ...running, ...bindingWith({ 'lockwarden.dev/install': '{"comp' }) }],
    ['the ClusterRoleBinding is gone', running],
    ['it belongs to another installation', { ...running, ...bindingWith(declaration, 'other') }],
    ['the Deployment is gone too', { ...intact, ...unrecorded }],
  ])('are asked for if %s', async (_, objects) => {
    const error = await check(objects).catch((thrown: unknown) => thrown);
    expect(String(error)).toMatch(/nothing was changed.* --component.* --remove-component /s);
    expect(exitCodeOf(error)).toBe(2);
  });

  it.each([{ component: ['ha'] }, { component: ['leases-only'] }, { removeComponent: ['leases-only'] }])(
    'are not given by %j, which may only mean a change',
    (flags) => expect(check(running, flags)).rejects.toThrow('nothing was changed'),
  );

  it.each([
    [[], ['leases-only', 'cert-manager']],
    [['ha', 'leases-only'], ['cert-manager']],
    [['cert-manager', 'leases-only'], []],
  ])('are given as %j without %j', async (component, removeComponent) =>
    expect(await check(running, { component, removeComponent })).toEqual(component),
  );

  it('are not asked for in a first installation', async () =>
    expect(await check(intact, { component: ['ha'] })).toEqual([]));
});

describe('a run', () => {
  async function said(objects: Objects, kept?: readonly string[]): Promise<string> {
    const installed = await read(objects);
    return describeLosses(installed, kept ?? installed.components).join('\n');
  }

  it('names no loss in a first or an intact installation', async () =>
    expect([
      await said({}),
      await said({ ...recorded('audit-only', 'add-ons'), ...intact, 'clusterlockpolicies/add-ons': {} }),
      await said({ ...recorded('gke'), ...intact }, ['autopilot']),
    ]).toEqual(['', '', '']));

  it('restores the recorded components whose policies went with the CRDs', async () => {
    const objects = { ...recorded('add-ons', 'fences'), 'namespaces/own': applied() };
    expect(lostPolicyComponents(await read(objects))).toEqual(['add-ons']);
    expect(await said(objects)).toMatch(/^Warning: every .*ClusterLockPolicy.*LockFence was deleted[^\n]*$/);
  });

  it('adds no such component without a record, and says so', async () => {
    const objects = { ...unrecorded, 'namespaces/own': applied() };
    expect((await read(objects)).components).toEqual([]);
    expect(await said(objects)).toContain('the cluster has no CRD for');
  });

  it('names each component that it leaves out', async () => {
    const objects = { ...recorded('add-ons', 'ha'), ...intact };
    expect(lostPolicyComponents(await read(objects))).toEqual([]);
    expect(await said(objects, [])).toMatch(
      /add-ons, because its policy was deleted.*\n.*ha, because this run/,
    );
  });

  it('says what went with the namespace', async () => {
    expect(await said({ ...recorded(), ...crds })).toMatch(/^Warning: .*do not come back[^\n]*$/);
    expect(await said({ ...unrecorded, ...crds })).toContain('the former image is not known');
    expect(await pullSecretWarnings(clientWith({ 'secrets/back': {} }), 'own', ['back', 'lost'])).toEqual([
      expect.stringContaining('`lost` is gone'),
    ]);
  });
});
