/** The bundled policies and the manual's examples get no warning from `lint` or the webhook, and neither do their exports. */
import { describe, expect, it } from 'vitest';
import { parseAllDocuments, stringify } from 'yaml';
import { fieldsOf, isObject, listAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import { lintFenceManifests } from '../../../src/extras/fences/lint.ts';
import { reviewFence } from '../../../src/extras/fences/replica/review.ts';
import { checkedFenceKind } from '../../../src/extras/fences/slips.ts';
import { lint } from '../../../src/inspect/policy-files/lint.ts';
import { PolicyAdmissionLinter } from '../../../src/features/lint/replica/policy-review.ts';
import { apiVersion } from '../../../src/policy/api.ts';
import type { AdmissionRequest } from '../../../src/webhook/judge/review.ts';
import { ownNamespace, storeWith } from '../../support/policy/policies.ts';
import { lastRelease } from '../../support/releases.ts';
import { pages } from './pages.ts';
import { files, read } from './tree.ts';
import { manifestsIn } from '../../../src/text/input/manifests.ts';

const kindLine = /\bkind: (?:ClusterLockPolicy|LockPolicy|LockFence)\b/gu;

function documentsIn(text: string): readonly unknown[] {
  return parseAllDocuments(text).map((document) => document.toJS() as unknown);
}

/** The policies and fences anywhere in a document: whole objects, and the entries of the chart's `policies`. */
function declarationsIn(value: unknown): readonly JsonObject[] {
  if (Array.isArray(value)) return value.flatMap(declarationsIn);
  if (!isObject(value)) return [];
  if (`kind: ${textAt(value, 'kind')}`.match(kindLine)) return [value];
  const ofChart = listAt(value, 'policies').filter((entry) => textAt(entry, 'name') !== '');
  return [...ofChart.map(fieldsOf).map(policyOf), ...Object.values(value).flatMap(declarationsIn)];
}

function policyOf({ name = 'example', namespace, spec }: JsonObject): JsonObject {
  const kind = namespace === undefined ? 'ClusterLockPolicy' : 'LockPolicy';
  return { apiVersion, kind, metadata: { name, namespace }, spec };
}

/** A page has its examples in YAML blocks, or writes them with `echo`. A block with only a `spec` is a policy's. */
function examplesIn(page: string): readonly JsonObject[] {
  const blocks = [...page.matchAll(/^```yaml\n(.*?)^```$/gmsu), ...page.matchAll(/^echo '([^']*)'/gmu)];
  return blocks
    .flatMap(([, text = '']) => documentsIn(text))
    .map(fieldsOf)
    .flatMap((each) => (Object.keys(each).join() === 'spec' ? policyOf(each) : declarationsIn(each)));
}

/** The object as `kubectl get -o yaml` gives it after `kubectl apply`, with the metadata and the status of a real stored one. */
function exportOf(object: JsonObject): JsonObject {
  const name = { ClusterLockPolicy: 'everywhere', LockPolicy: 'team', LockFence: 'orders' }[
    textAt(object, 'kind')
  ];
  const stored = fieldsOf(
    JSON.parse(read(`test/fixtures/stored/${lastRelease.name}/${textAt(object, 'kind')}-${name ?? ''}.json`)),
  );
  const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify(object) };
  const metadata = { ...fieldsOf(stored['metadata']), ...fieldsOf(object['metadata']), annotations };
  return { ...object, metadata, status: stored['status'] };
}

function findingsOfLint(document: JsonObject): readonly string[] {
  const sources = [{ name: 'example.yaml', text: stringify(document) }];
  const findings = [
    ...lint(sources, ownNamespace).findings,
    ...lintFenceManifests(manifestsIn(sources)).findings,
  ];
  return findings.map(({ message }) => message);
}

function findingsOfWebhook(object: JsonObject): readonly string[] {
  const reviewer = new PolicyAdmissionLinter({
    store: storeWith(),
    ownNamespace,
    monotonicMs: () => 0,
    locksIn: () => [],
    holdingOf: () => null,
    hasAccount: () => null,
  });
  reviewer.kinds.set('LockFence', { fields: checkedFenceKind, review: reviewFence });
  const kind = textAt(object, 'kind');
  const namespace = kind === 'ClusterLockPolicy' ? '' : textAt(object, 'metadata', 'namespace') || 'default';
  const request = {
    kind: { kind },
    namespace,
    name: textAt(object, 'metadata', 'name'),
    object,
    oldObject: null,
  };
  const { errors, warnings } = reviewer.review(request as AdmissionRequest);
  return [...errors, ...warnings];
}

const inPages = pages.flatMap((path) => examplesIn(read(path)).map((object) => ({ path, object })));
const bundled = files('{policies,manifests/components}/**/policy.yaml').flatMap((path) =>
  declarationsIn(documentsIn(read(path))).map((object) => ({ path, object })),
);

it('finds every example', () => {
  expect(bundled.length).toBeGreaterThan(11);
  for (const path of pages) {
    const found = inPages.filter((each) => each.path === path);
    const written =
      read(path)
        .replaceAll(/(?<!`)`[^`\n]+`/gu, '')
        .match(kindLine) ?? [];
    expect(found.length, path).toBeGreaterThanOrEqual(written.length);
  }
});

describe.each([...bundled, ...inPages])('$object.metadata.name in $path', ({ object }) => {
  it('gets no warning', () => expect([...findingsOfLint(object), ...findingsOfWebhook(object)]).toEqual([]));

  it('gets none as an export', () => {
    const exported = exportOf(object);
    const list = { apiVersion: 'v1', kind: 'List', items: [exported], metadata: { resourceVersion: '' } };
    expect([...findingsOfLint(list), ...findingsOfWebhook(exported)]).toEqual([]);
  });
});

it('a mistake gets a warning from both', () => {
  const object = policyOf({ spec: { match: { namespaces: ['*'], excludeNamespaces: ['lab'] } } });
  expect(findingsOfLint(object)).toHaveLength(1);
  expect(findingsOfWebhook(exportOf(object))).toHaveLength(1);
});
