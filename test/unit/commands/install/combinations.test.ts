/** `install` with several flags, components, edits and rules at once. Each must count as it does alone. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { describeAddedPermissions } from '../../../../src/commands/install/added-permissions.ts';
import { installRequestOf } from '../../../../src/commands/install/command.ts';
import { mergeEdits } from '../../../../src/commands/install/edits.ts';
import { fitComponents } from '../../../../src/commands/install/fit.ts';
import { nothingInstalled } from '../../../../src/commands/install/installed.ts';
import { requireKnownMode } from '../../../../src/commands/install/mode.ts';
import { componentsFor, keptLabelPatches } from '../../../../src/commands/install/plan.ts';
import { cases } from '../../../support/effort.ts';
import { memoryClient } from '../../../support/kube-client/memory-client.ts';

const optionalOf = <const T>(...values: readonly T[]) => fc.constantFrom(undefined, ...values);

describe('flags', () => {
  const names = ['failover', 'fences', 'ha', 'leases-only'];
  /** The flags of one run. None is both added and removed. */
  const flags = fc
    .record({
      component: fc.shuffledSubarray(names),
      removeComponent: fc.shuffledSubarray(names),
      auditOnly: optionalOf(true, false),
      pullSecret: optionalOf('registry'),
      image: optionalOf('registry.example/lockwarden:1'),
    })
    .map(({ removeComponent, auditOnly, pullSecret, image, component }) => ({
      namespace: 'own',
      component,
      removeComponent: removeComponent.filter((name) => !component.includes(name)),
      ...(auditOnly !== undefined && { auditOnly }),
      ...(pullSecret !== undefined && { pullSecret }),
      ...(image !== undefined && { image }),
    }));

  it('change only what they name, over several runs', async () => {
    const property = fc.property(fc.array(flags, { minLength: 2, maxLength: 4 }), async (runs) => {
      const expected = new Set<string>();
      let components: readonly string[] = [];
      for (const given of runs) {
        for (const name of given.component) expected.add(name);
        for (const name of given.removeComponent) expected.delete(name);
        if (given.auditOnly === true) expected.add('audit-only');
        if (given.auditOnly === false) expected.delete('audit-only');
        const request = installRequestOf(given);
        ({ components } = componentsFor(request, { ...nothingInstalled, components }));
        expect(components).toEqual([...expected].sort());
        expect(request.pullSecret).toBe(given.pullSecret ?? null);
        expect(await request.resolveImage?.()).toBe(given.image);
      }
    });
    await fc.assert(property, { numRuns: cases(500) });
  });

  it('keep an administrator’s enforcement label, unless one of them names the mode', async () => {
    const installed = { ...nothingInstalled, components: ['audit-only', 'ha'], enforcement: 'Warn' };
    const property = fc.property(flags, (given) => {
      const request = installRequestOf(given);
      const patches = keptLabelPatches(request, installed, componentsFor(request, installed).components);
      expect(patches).toMatchObject(given.auditOnly === undefined ? [{ value: 'Warn' }] : []);
    });
    await fc.assert(property, { numRuns: cases(500) });
  });

  it('give a lost mode only by --audit-only or --no-audit-only', async () => {
    const installed = { ...nothingInstalled, lost: { ...nothingInstalled.lost, mode: true } };
    const property = fc.property(flags, (given) => {
      const check = expect(() => requireKnownMode(installRequestOf(given), installed, 'own'));
      if (given.auditOnly === undefined) check.toThrow('--no-audit-only');
      else check.not.toThrow();
    });
    await fc.assert(property, { numRuns: cases(500) });
  });
});

it('a component that the cluster needs is added unless it was removed, in this run or an earlier one', async () => {
  const needed = ['no-flow-control', 'openshift'];
  const groups = [{ versions: [{ groupVersion: 'security.openshift.io/v1' }] }];
  const client = memoryClient(({ reply }) => reply(200, { groups }));
  const target = { client, namespace: 'own', say: () => undefined };
  const source = { kind: 'program', image: null } as const;
  const blank = { version: '', apiServerPorts: [], source, pullSecrets: [] };
  const removals = fc.shuffledSubarray([...needed, 'ha', 'audit-only']);
  const property = fc.property(removals, fc.subarray(needed), async (removed, earlier) => {
    const installed = { ...nothingInstalled, record: { ...blank, declined: earlier } };
    const declined = needed.filter((name) => removed.includes(name) || earlier.includes(name));
    const components = ['fences', ...needed.filter((name) => !declined.includes(name))];
    expect(await fitComponents(target, ['fences'], removed, installed)).toEqual({ components, declined });
  });
  await fc.assert(property, { numRuns: cases(500) });
});

it('each edit of the Deployment stays, and each new default comes, whatever else has changed', async () => {
  const keys = ['replicas', 'priority', 'pool', 'memory', 'cpu', 'first', 'second'] as const;
  type Values = Readonly<Record<(typeof keys)[number], number>>;
  const deploymentOf = (values: Values, flags: readonly string[]) => {
    const container = {
      name: 'lockwarden',
      args: ['serve', ...flags],
      env: (['first', 'second'] as const).map((name) => ({ name, value: `${values[name]}` })),
      resources: { requests: { memory: `${values.memory}Gi`, cpu: `${values.cpu}` } },
    };
    const placement = { priorityClassName: `p${values.priority}`, nodeSelector: { pool: `${values.pool}` } };
    const pod = { ...placement, containers: [container] };
    return { spec: { replicas: values.replicas, template: { spec: pod } } };
  };
  const valuesBy = (valueOf: (key: keyof Values) => number) =>
    Object.fromEntries(keys.map((key) => [key, valueOf(key)])) as Values;
  const changes = fc.record({
    edited: fc.subarray([...keys]),
    upgraded: fc.subarray([...keys]),
    ownFlags: fc.shuffledSubarray(['--inspect-renewals', '--log-level=debug']),
    formerFlags: fc.subarray(['--fences', '--read-port=9444']),
    newFlags: fc.subarray(['--fences', '--read-port=9444']),
  });
  const property = fc.property(changes, ({ edited, upgraded, ownFlags, formerFlags, newFlags }) => {
    const former = valuesBy(() => 1);
    const live = valuesBy((key) => (edited.includes(key) ? 2 : 1));
    const wanted = valuesBy((key) => (upgraded.includes(key) ? 3 : 1));
    const { merged, edits } = mergeEdits({
      former: deploymentOf(former, formerFlags),
      live: deploymentOf(live, [...formerFlags, ...ownFlags]),
      wanted: deploymentOf(wanted, newFlags),
    });
    const expected = valuesBy((key) => (edited.includes(key) ? live : wanted)[key]);
    expect(merged).toEqual(deploymentOf(expected, [...newFlags, ...ownFlags]));
    expect(edits).toHaveLength(edited.length + Math.min(1, ownFlags.length));
  });
  await fc.assert(property, { numRuns: cases(500) });
});

it('a permission is new unless one rule has both its verb and its resource', async () => {
  const rule = fc.record({
    apiGroups: fc.constant(['']),
    verbs: fc.subarray(['get', 'list'], { minLength: 1 }),
    resources: fc.subarray(['pods', 'secrets', 'configmaps'], { minLength: 1, maxLength: 2 }),
  });
  const rules = fc.array(rule, { minLength: 2, maxLength: 3 });
  const pairsIn = (all: readonly { verbs: string[]; resources: string[] }[]): ReadonlySet<string> =>
    new Set(
      all.flatMap(({ verbs, resources }) => verbs.flatMap((verb) => resources.map((on) => `${verb} ${on}`))),
    );
  const name = 'lockwarden';
  const apiVersion = 'rbac.authorization.k8s.io/v1';
  const place = { apiVersion, plural: 'clusterroles', name };
  const binding = {
    kind: 'ClusterRoleBinding',
    subjects: [{ name }],
    roleRef: { kind: 'ClusterRole', name },
  };
  const property = fc.property(rules, rules, async (stored, wanted) => {
    const client = memoryClient(({ reply }) => reply(200, { rules: stored }));
    const role = { kind: 'ClusterRole', metadata: { name }, rules: wanted };
    const applied = [binding, role].map((object) => ({ object, place }));
    const [, ...lines] = await describeAddedPermissions(client, applied, nothingInstalled);
    const named = lines.map((line) => ({
      verbs: line.match(/\b(?:get|list)\b/g) ?? [],
      resources: line.match(/(?<= on )\w+/g) ?? [],
    }));
    const added = [...pairsIn(wanted)].filter((pair) => !pairsIn(stored).has(pair));
    expect(pairsIn(named)).toEqual(new Set(added));
  });
  await fc.assert(property, { numRuns: cases(400) });
});
