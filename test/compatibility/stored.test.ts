/** Each stored format is read correctly. The scripts in test/fixtures/stored have recorded it from a release. */
import { basename } from 'node:path';
import { gunzipSync } from 'node:zlib';

import { describe, expect, it } from 'vitest';

import { splitBundle } from '../../src/certificates/bundle.ts';
import { parseCaSecret } from '../../src/certificates/read-authority.ts';
import { trustAnchorsOf } from '../../src/certificates/verify.ts';
import { defaultsKey } from '../../src/commands/install/editable.ts';
import { mergeEdits } from '../../src/commands/install/edits.ts';
import { holdsPart, programLabels } from '../../src/commands/install/program.ts';
import { parsedAnnotationOf, recordIn } from '../../src/commands/install/record.ts';
import { keptSource } from '../../src/commands/install/source.ts';
import {
  declaredComponentsIn,
  installRecordKey,
} from '../../src/inspect/cluster/snapshot/declared-components.ts';
import { hasSuspensionCheck, suspensionRbacRule } from '../../src/webhook/registration/suspension.ts';
import { incidentAnnotation } from '../../src/extras/diagnosis/incidents/incident-record.ts';
import { leaseRecordFromSpec } from '../../src/election/record.ts';
import { fenceObjects } from '../../src/extras/fences/objects.ts';
import { parseFence } from '../../src/extras/fences/parse.ts';
import { installedStandInScope } from '../../src/features/stand-in/installed.ts';
import { standInSettingsFor } from '../../src/features/stand-in/scope.ts';
import { suspensionRoleBinding, suspensionsStoredIn } from '../../src/webhook/judge/suspension.ts';
import { defaultEnforcementOf } from '../../src/policy/built-in.ts';
import { checksSinceOf } from '../../src/policy/checks.ts';
import type { Labels } from '../../src/policy/selector.ts';
import { PolicyStore } from '../../src/policy/store.ts';
import { testMarkPrefix } from '../../src/policy/test-namespaces.ts';
import { bypassAnnotation, parseBypass } from '../../src/features/bypasses/bypass.ts';
import { recentBypasses } from '../../src/features/bypasses/bypasses.ts';
import { parseFactLine } from '../../src/webhook/facts/fact-entry.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { parsePolicy } from '../../src/policy/policy.ts';
import { caBundlesOf } from '../../src/certificates/observed-bundle.ts';
import { readReplicaReports } from '../../src/webhook/replica/presence.ts';
import { parseSummary } from '../../src/features/summary/summary.ts';
import { readTestMarks, testMarkKey } from '../../src/webhook/policies/test-marks.ts';
import { parseLogLine } from '../../src/inspect/logs/entry.ts';
import { notedGaps } from '../../src/features/summary/notes.ts';
import { storedCallKeyOf } from '../../src/webhook/registration/call-key.ts';
import { readWebhookCopy } from '../../src/webhook/registration/webhook-copy.ts';
import { CallKey } from '../../src/webhook/replica/call-key.ts';
import { otherNamespaces } from '../../src/features/summary/noted-checks.ts';
import { enforcedConfigMapName } from '../../src/webhook/replica/names.ts';
import { files, read } from '../project/style/tree.ts';
import { releases } from '../support/releases.ts';
import { leaderLostLogMessage, parseLossWithFacts } from '../../src/symptoms/loss-record.ts';

/** Rotations were recorded within minutes of this. */
function recordedAtMs(object: JsonObject): number {
  return Date.parse(textAt(objectAt(object, 'metadata'), 'creationTimestamp')) + 60_000;
}

function storedText(secret: JsonObject, key: string): string {
  return Buffer.from(textAt(objectAt(secret, 'data'), key), 'base64').toString('utf8');
}

describe.each(releases)('format $format, as $name has stored it', ({ name: release, format }) => {
  const objects = new Map(
    files(`test/fixtures/stored/${release}/*.json`).map((path) => [
      basename(path, '.json'),
      JSON.parse(read(path)) as JsonObject,
    ]),
  );
  const object = (name: string): JsonObject => {
    const found = objects.get(name);
    if (found === undefined) throw new Error(`${release} has stored no ${name}`);
    return found;
  };
  const secret = object('Secret-lockwarden-certs');
  const factLines = [...objects.values()]
    .flatMap((stored) => textAt(stored, 'data', 'facts').split('\n'))
    .filter((line) => line !== '')
    .map(parseFactLine);
  const factsOf = (lock: string) =>
    factLines.filter((each) => each !== 'broken').find((each) => each.lock.name === lock)?.facts;

  it.each([
    ['outside a rotation', '', { next: false, retired: 0 }],
    ['with the next authority', '-prepared', { next: true, retired: 0 }],
    ['with a retired authority', '-retiring', { next: false, retired: 1 }],
  ])('the Secret %s', (_, suffix, expected) => {
    const stored = object(`Secret-lockwarden-certs${suffix}`);
    const reading = parseCaSecret(objectAt(stored, 'data'), recordedAtMs(stored));
    if (reading.kind !== 'state') throw new Error(JSON.stringify(reading));
    const { current, next, retired, leaf } = reading.state;
    expect(current?.certificate.pem).toBe(storedText(stored, 'ca.crt'));
    expect(storedText(stored, 'tls.crt').startsWith(leaf?.certificate.pem ?? 'none')).toBe(true);
    expect({ next: next !== null, retired: retired.length }).toEqual(expected);
  });

  it('the authority in the webhook configuration, which verifies the certificate in the Secret', () => {
    const bundles = caBundlesOf(object('ValidatingWebhookConfiguration-lockwarden')) ?? [];
    expect(bundles.length).toBeGreaterThan(3);
    for (const bundle of bundles) {
      expect(trustAnchorsOf(storedText(secret, 'tls.crt'), bundle, recordedAtMs(secret))).toHaveLength(1);
    }
  });

  it('the list of replicas', () => {
    const replicas = readReplicaReports(object('ConfigMap-lockwarden-replicas'));
    expect(replicas.map(({ name }) => name).sort()).toEqual(['replica-1', 'replica-2']);
    for (const { servesLeaf } of replicas) expect(servesLeaf).toMatch(/^[0-9a-f]+$/);
  });

  it('the shared facts', () => {
    expect(factLines).not.toContain('broken');
    expect(factsOf('orders-main')?.holderPodFacts.at(-1)).toMatchObject({
      holder: 'orders-2',
      pod: { name: 'orders-2' },
    });
    expect(factsOf('orders-gone')?.deleted).toMatchObject({ holder: 'orders-1', attribution: 'other' });
  });

  it('the log, with a theft under each enforcement, and a lease that is too long', () => {
    const lines = read(`test/fixtures/stored/${release}/replica.log`).trimEnd().split('\n');
    const records = lines.flatMap((line) => parseLogLine(line));
    const violations = records.flatMap((each) =>
      typeof each === 'object' && each.kind === 'rejection' ? each.record : [],
    );
    const theft = {
      reason: 'PrematureTakeover',
      holder: 'orders-1',
      wouldBeHolder: 'orders-2',
      pod: 'orders-2',
    };
    expect(records).not.toContain('incomplete');
    expect(records).not.toContain('foreign');
    expect(violations.toSorted((a, b) => a.name.localeCompare(b.name))).toMatchObject([
      { ...theft, name: 'audited', enforcement: 'Audit' },
      { reason: 'LeaseDurationOutOfBounds', name: 'bounded', enforcement: 'Deny' },
      { ...theft, name: 'orders', enforcement: 'Deny', leaseDurationMs: 600_000 },
      { ...theft, name: 'warned', enforcement: 'Warn' },
    ]);
  });

  it.each(['Lease-lockwarden', 'Lease-lockwarden-guard'])('%s', (name) => {
    const { holder, durationSeconds, renewTime } = leaseRecordFromSpec(objectAt(object(name), 'spec'));
    expect(holder).toMatch(/^replica-[12]/);
    expect(durationSeconds).toBeGreaterThan(0);
    expect(renewTime).toMatch(/^20/);
  });

  it.each([
    ['LockPolicy', 'team'],
    ['ClusterLockPolicy', 'everywhere'],
  ] as const)('the %s', (kind, name) => {
    const { metadata, spec, status } = object(`${kind}-${name}`);
    const ref = { kind, name, namespace: textAt(metadata, 'namespace') };
    expect(parsePolicy({ ref, generation: 1, spec })).toMatchObject({ ok: true });
    expect(listAt(status, 'conditions').length).toBeGreaterThan(0);
  });

  if (format < 2) return;

  it('a fact with a resource version of 19 digits, in layout 2', () => {
    const [fact] = factsOf('long')?.holderPodFacts ?? [];
    expect(fact).toMatchObject({ holder: 'orders-1', pod: { name: 'orders-1' } });
    expect(textAt(object('ConfigMap-of-facts-long'), 'data', 'facts')).toContain(`[2,[["${fact?.version}",`);
    expect(fact?.version).toBeGreaterThan(Number.MAX_SAFE_INTEGER);
  });

  it('the LockFence, whose admission policies keep their names', () => {
    const { apiVersion, kind, metadata, spec } = object('LockFence-orders');
    const identity = { name: textAt(metadata, 'name'), namespace: textAt(metadata, 'namespace') };
    const parsed = parseFence({ apiVersion, kind, metadata: identity, spec });
    if ('faults' in parsed) throw new Error(JSON.stringify(parsed.faults));
    const names = fenceObjects(parsed.fence, 'lockwarden-system').map(
      (each) => `${textAt(each, 'kind')}-${textAt(each, 'metadata', 'name')}`,
    );
    const stored = [...objects].filter(
      ([, each]) => textAt(each, 'metadata', 'labels', 'lockwarden.dev/kept-by') !== '',
    );
    expect(stored).toHaveLength(2);
    expect(names).toEqual(expect.arrayContaining(stored.map(([name]) => name)));
  });

  it('the action for a dead holder', () => {
    const { metadata, spec } = object('LockPolicy-team');
    const ref = { kind: 'LockPolicy', name: 'team', namespace: textAt(metadata, 'namespace') } as const;
    expect(JSON.stringify(parsePolicy({ ref, generation: 1, spec }))).toMatch(/"Record".*"main"/);
  });

  it('the enforcement label', () => {
    const labels = objectAt(object('Namespace-lockwarden-system'), 'metadata', 'labels') as Labels;
    expect(defaultEnforcementOf(labels)).toBe('Warn');
  });

  it('the suspension, whose binding grants what the webhook entries ask for', () => {
    const binding = object('RoleBinding-lockwarden-suspended');
    const { suspension } = suspensionsStoredIn(binding)[0]!;
    expect(suspension).toMatchObject({ by: 'sandbox-admin', reason: 'INC-42' });
    expect(Date.parse(suspension.until ?? '') - Date.parse(suspension.since)).toBeCloseTo(7_200_000, -4);
    expect(binding).toMatchObject(suspensionRoleBinding('lockwarden-system', suspension));
    expect(object('Role-lockwarden-suspended')['rules']).toEqual([suspensionRbacRule]);
    expect(hasSuspensionCheck(object('ValidatingWebhookConfiguration-lockwarden'))).toBe(true);
  });

  it.each([
    ['Event', textAt(object('Event-incident'), 'metadata', 'annotations', incidentAnnotation)],
    ['log line', textAt(object('log-incident'), 'observed')],
  ])('the %s of an incident', (_, observed) => {
    expect(object('log-incident')['msg']).toBe(leaderLostLogMessage);
    expect(parseLossWithFacts(JSON.parse(observed))).toMatchObject({
      loss: { holder: 'billing-1', ending: 'expired', leaseMs: 4_000, next: { holder: 'billing-2' } },
      facts: [...(format < 3 ? [] : [{ kind: 'meanwhile' }]), { kind: 'served' }],
    });
  });

  if (format < 3) return;

  it('a pod that was only found by its name', () =>
    expect(factsOf('found')?.holderPodFacts).toMatchObject([
      { uid: expect.stringMatching(/^[\da-f-]{36}$/) as string, pod: { name: 'orders-1', isFound: true } },
    ]));

  it('the summary, with its theft, its incident and the time that was watched', () => {
    const summary = parseSummary(object('ConfigMap-lockwarden-summary'));
    expect(summary?.runs.map(({ replica }) => replica).sort()).toEqual(['replica-1', 'replica-2']);
    expect(summary?.watched.length).toBeGreaterThan(0);
    expect(summary?.changes.length).toBeGreaterThan(0);
    expect(summary?.violations.find(({ record }) => record.name === 'mail')).toMatchObject({
      record: { pod: 'mail-2', reason: 'PrematureTakeover', enforcement: 'Warn' },
      tally: [[expect.any(Number), expect.any(Number), 1]],
    });
    const incident = summary?.incidents.find(({ holder }) => holder === 'billing-1');
    expect(parseLossWithFacts(incident?.observed)).toMatchObject({
      loss: { ending: 'expired', leaseMs: 4_000 },
    });
  });

  if (format < 4) return;

  it('a suspicion about who deleted a lock, whose lease keeps its length', () =>
    expect(factsOf('suspected')?.deleted).toMatchObject({
      attribution: 'suspected',
      leaseDurationMs: 600_000,
    }));

  it('a packed note, whose gaps keep their lengths', () => {
    const notes = parseSummary(object('ConfigMap-lockwarden-summary-packed'))?.dropped ?? [];
    const packed = notes.filter(({ partsMs }) => partsMs !== undefined);
    const gaps = notedGaps(packed, 'violations', null);
    expect(gaps.length).toBeGreaterThan(packed.length);
    for (const { cause, fromMs, toMs } of gaps) expect([cause, toMs - fromMs]).toEqual(['Bypassed', 10_000]);
  });

  it('a bypass, in its ConfigMap and in its Event', () => {
    const stored = object('ConfigMap-lockwarden-bypasses');
    const annotation = textAt(object('Event-bypass'), 'metadata', 'annotations', bypassAnnotation);
    const theft = { change: 'takeover', holder: 'search-1', newHolder: 'search-2' };
    expect(recentBypasses(stored, recordedAtMs(stored))).toMatchObject([theft]);
    expect(parseBypass(JSON.parse(annotation))).toMatchObject(theft);
  });

  it('a failing task, in the list of replicas', () => {
    const replicas = readReplicaReports(object('ConfigMap-lockwarden-replicas-failing'));
    const failure = replicas
      .flatMap(({ failures = [] }) => failures)
      .find(({ task }) => task === 'Heartbeat');
    expect(failure?.replica).toMatch(/^replica-[12]$/);
    expect(failure?.reason).toContain('changes are frozen');
  });

  it('the CAs that each replica needs, in the list of replicas', () => {
    const needed = splitBundle(storedText(secret, 'ca.crt')).map(({ fingerprint }) => fingerprint);
    const replicas = readReplicaReports(object('ConfigMap-lockwarden-replicas'));
    expect(replicas.map(({ needs }) => needs)).toEqual([needed, needed]);
  });

  const testNamespace = textAt(object('Namespace-of-test'), 'metadata', 'name');

  it('the mark of a lock that a test uses', () => {
    const stored = object('Namespace-lockwarden-system-testing');
    const marks = readTestMarks(objectAt(stored, 'metadata', 'labels') as Labels);
    const key = testMarkKey({ kind: 'Lease', namespace: testNamespace, name: 'tested' });
    expect(new Set(marks.keys())).toEqual(new Set([key, testMarkPrefix + testNamespace]));
    expect(marks.get(key)).toBeGreaterThan(recordedAtMs(stored));
    expect(marks.get(key)).toBeLessThan(recordedAtMs(stored) + 900_000);
  });

  it('the namespace of a test, in which only the policy of that test applies', () => {
    const labelsOf = (name: string) => objectAt(object(name), 'metadata', 'labels') as Labels;
    const store = new PolicyStore('lockwarden-system');
    store.putNamespace('lockwarden-system', labelsOf('Namespace-lockwarden-system-testing'));
    store.putNamespace(testNamespace, labelsOf('Namespace-of-test'));
    const { metadata, spec } = object('ClusterLockPolicy-of-test');
    const ref = { kind: 'ClusterLockPolicy', name: textAt(metadata, 'name'), namespace: '' } as const;
    store.put({ ref, generation: 1, spec });
    store.put({ ref: { ...ref, name: 'of-the-cluster' }, generation: 1, spec: {} });
    expect(store.standsFor(testNamespace)).toBe('kube-system');
    expect(store.policiesFor(testNamespace).map((each) => each.ref)).toEqual([ref]);
  });

  it('a Secret with a part of the program, which has the labels by which unused ones are found', () => {
    const stored = object('Secret-of-program');
    const key = textAt(stored, 'metadata', 'name');
    const content = gunzipSync(Buffer.from(textAt(stored, 'data', key), 'base64'));
    expect(holdsPart(stored, { key, name: key, content })).toBe(true);
    expect(objectAt(stored, 'metadata', 'labels')).toMatchObject(programLabels);
  });

  it('the Deployment, which runs that program on the default image of Node', () => {
    const shipped = { image: 'registry.example/lockwarden:1', isPublished: true };
    expect(keptSource(object('Deployment-lockwarden'), shipped)).toEqual({ kind: 'program', image: null });
  });

  it('the installer’s record of its choices', () => {
    const binding = object('ClusterRoleBinding-lockwarden');
    expect(declaredComponentsIn(binding, 'lockwarden-system')).toEqual(['fences', 'ha']);
    expect(recordIn(binding, 'lockwarden-system')).toMatchObject({
      source: { kind: 'program', image: null },
      pullSecrets: [],
    });
  });

  it.each([
    ['Deployment', { replicas: 7 }, 'spec.replicas'],
    ['NetworkPolicy', { egress: [{}] }, 'spec.egress'],
  ])('the defaults of the %s, which show an edit', (kind, edit, path) => {
    const stored = object(`${kind}-lockwarden`);
    const former = parsedAnnotationOf(stored, defaultsKey);
    const live = { ...stored, spec: { ...objectAt(stored, 'spec'), ...edit } };
    expect(mergeEdits({ former, live, wanted: former }).edits).toMatchObject([{ path }]);
  });

  if (format < 5) return;

  const team = textAt(object('LockPolicy-team'), 'metadata', 'namespace');

  it('an edited policy, whose week of evidence goes on because its hash still fits', () => {
    const stored = object('LockPolicy-team-edited');
    const ref = { kind: 'LockPolicy', namespace: 'team', name: 'team' } as const;
    const parsed = parsePolicy({ ref, generation: 2, spec: stored['spec'] });
    const since = textAt(stored, 'status', 'lastValid', 'checks', 'since');
    expect(parsed.ok && checksSinceOf(parsed.policy, stored)).toBe(since);
  });

  it('the stand-in, with its exemption, the tolerance of a namespace and its check of releases', () => {
    const scope = installedStandInScope(
      ['Policy', 'PolicyBinding'].map((kind) => object(`ValidatingAdmission${kind}-enforcing`)),
      'lockwarden-system',
    );
    const settingsOf = (namespace: string) =>
      scope && standInSettingsFor(scope, { kind: 'Lease', namespace, name: 'orders-main' });
    expect(settingsOf(team)).toMatchObject({ toleranceMs: 2_000, exempt: { groups: ['operators'] } });
    expect(settingsOf('other')).toMatchObject({ exempt: { groups: [] }, shortening: true });
    expect(settingsOf('kube-node-lease')).toBeNull();
  });

  if (format < 7) return;

  const configuration = object('ValidatingWebhookConfiguration-lockwarden');

  it('the key in the webhook configuration, which a replica believes and a new leader keeps', () => {
    const url = textAt(listAt(configuration, 'webhooks')[0], 'clientConfig', 'url');
    const key = new CallKey();
    key.see(configuration);
    expect(key.kindIn(new URL(url).pathname)).toBe('right');
    expect(key.toWriteInto(configuration)).toBe(basename(url));
  });

  it('the copy of the webhook configuration, which has its entries without the key', () => {
    const version = textAt(configuration, 'metadata', 'resourceVersion');
    const copy = readWebhookCopy(object('ConfigMap-lockwarden-webhook'), version);
    const namesIn = (each: unknown) => listAt(each, 'webhooks').map((entry) => textAt(entry, 'name'));
    expect(namesIn(copy)).toEqual(namesIn(configuration));
    expect(storedCallKeyOf(copy)).toBeNull();
  });

  it('the cause of a failing task', () => {
    const replicas = readReplicaReports(object('ConfigMap-lockwarden-replicas-failing'));
    const failure = replicas
      .flatMap(({ failures = [] }) => failures)
      .find(({ task }) => task === 'Heartbeat');
    expect(failure?.cause).toBe('RequestFailed');
  });

  it('the components, which are declared also without the installer’s record', () => {
    const binding = object('ClusterRoleBinding-lockwarden');
    const annotations = { ...objectAt(binding, 'metadata', 'annotations'), [installRecordKey]: '' };
    const withoutRecord = { ...binding, metadata: { ...objectAt(binding, 'metadata'), annotations } };
    expect(declaredComponentsIn(withoutRecord, 'lockwarden-system')).toEqual(['fences', 'ha']);
  });

  if (format < 8) return;

  it('the suspension of one namespace', () => {
    const binding = object('RoleBinding-of-namespace');
    const { suspension } = suspensionsStoredIn(binding)[0]!;
    expect(suspension).toMatchObject({ namespace: team, by: 'sandbox-admin', reason: 'INC-41' });
    expect(binding).toMatchObject(suspensionRoleBinding('lockwarden-system', suspension));
  });

  it('the checks in the summary, which differ in the namespace with policies', () => {
    const entries = parseSummary(object('ConfigMap-lockwarden-summary'))?.checks?.entries;
    expect(entries).toMatchObject([{ namespaces: [otherNamespaces] }, { namespaces: [team] }]);
  });

  it('the note that the cluster has enforced, which counts by its name', () =>
    expect(textAt(object('ConfigMap-lockwarden-enforced'), 'metadata', 'name')).toBe(enforcedConfigMapName));
});
