/** The behaviour of an API server that lockwarden relies on. The same tests run against the model and against a real one, so the model cannot drift. */
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { KubeClient, KubeRequest } from '../../../src/kube-client/client.ts';
import { isNotServed, type KubeError } from '../../../src/kube-client/errors.ts';
import { messageOf } from '../../../src/runtime/errors.ts';
import { parseJsonLines } from '../../../src/kube-client/json-lines.ts';
import { acceptHeaderFor } from '../../../src/kube-client/resource.ts';
import {
  admissionBinding,
  admissionPolicy,
  leaseParamKind,
  leaseParamRef,
  selectNamespaces,
} from '../../../src/webhook/registration/admission-objects.ts';
import type { AdmissionReviewResponse } from '../../../src/webhook/judge/response.ts';
import { jsonValueAt, listAt, objectAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import { formatMicroTime } from '../../../src/core/locks/recorded-time.ts';
import { withMetadataChanges } from '../../../src/inspect/admission/json.ts';
import { collectionPath } from './resources.ts';
import { admissionObjectPathOf, admissionCollectionPathOf } from '../../support/paths.ts';

export interface Subject {
  readonly client: KubeClient;
  /** The `clientConfig` of a webhook that answers as `answerReview` does. */
  readonly webhook: JsonObject;
}

/** The test's webhook rejects the holder `refused`, and warns everybody else. */
export function answerReview(request: unknown): AdmissionReviewResponse['response'] {
  const uid = textAt(request, 'uid');
  const holders = ['oldObject', 'object'].map((key) => textAt(request, key, 'spec', 'holderIdentity'));
  const manager = textAt(request, 'options', 'fieldManager');
  const message = `${textAt(request, 'operation')} from ${holders.join(' to ')}${manager && ` by ${manager}`}`;
  return holders[1] === 'refused'
    ? { uid, allowed: false, status: { status: 'Failure', reason: 'Forbidden', code: 403, message } }
    : { uid, allowed: true, warnings: [message] };
}

const namespace = 'contract';
const leases = collectionPath('Lease', namespace);
const maps = collectionPath('ConfigMap', namespace);
const versionOf = (object: unknown): string => textAt(object, 'metadata', 'resourceVersion');
const eventually = { timeout: 20_000, interval: 100 };

export function describeContract(name: string, connect: () => Promise<Subject>): void {
  let subject: Subject;
  const send = async (
    method: KubeRequest['method'],
    path: string,
    body?: unknown,
    query = {},
  ): Promise<JsonObject> => {
    const contentType = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    return objectAt((await subject.client.request({ method, path, body, query, contentType })).body);
  };
  const failureOf = (sent: Promise<unknown>): Promise<unknown> =>
    sent.then(
      () => null,
      (error: unknown) => error,
    );
  const lease = (leaseName: string, holderIdentity = 'a'): JsonObject => ({
    ...leaseParamKind,
    metadata: { name: leaseName },
    spec: { holderIdentity, leaseDurationSeconds: 15, renewTime: formatMicroTime(0) },
  });
  const hand = (leaseName: string, holderIdentity: string, query = {}): Promise<JsonObject> =>
    send('PATCH', `${leases}/${leaseName}`, { spec: { holderIdentity } }, query);

  /**
   * Waits until the watch cache has this version of a Lease. Otherwise the API server may ask the webhook twice about the next write, first
   * with an older version, and return the warnings of both answers.
   */
  async function untilCached(stored: unknown): Promise<void> {
    const path = `${leases}/${textAt(stored, 'metadata', 'name')}`;
    await send('GET', path, undefined, { resourceVersion: versionOf(stored) });
  }

  /** The first `count` events of a watch. `act` runs once the watch is open. */
  async function watch(
    path: string,
    query: object,
    count: number,
    act?: () => Promise<unknown>,
  ): Promise<unknown[]> {
    const stream = await subject.client.stream({ method: 'GET', path, query: { watch: 'true', ...query } });
    const events: unknown[] = [];
    await act?.();
    for await (const event of parseJsonLines(stream.chunks, 1e6)) if (events.push(event) === count) break;
    stream.close();
    return events;
  }
  const summary = (event: unknown): string =>
    `${textAt(event, 'type')} ${textAt(event, 'object', 'metadata', 'name')}`;

  describe(name, () => {
    beforeAll(async () => {
      subject = await connect();
      await send('POST', '/api/v1/namespaces', { metadata: { name: namespace } });
    });

    test('each stored write gets a higher version, and one that changes nothing gets none', async () => {
      const created = await send('POST', leases, lease('versions'));
      const other = await send('POST', maps, { metadata: { name: 'versions' } });
      const changed = await hand('versions', 'b');
      const versions = [created, other, changed].map((each) => BigInt(versionOf(each)));
      expect([versions[0]! < versions[1]!, versions[1]! < versions[2]!]).toEqual([true, true]);
      expect(await send('PUT', `${leases}/versions`, changed)).toEqual(changed);
      expect(jsonValueAt(changed, 'metadata', 'uid')).toBe(jsonValueAt(created, 'metadata', 'uid'));
    });

    test('a write with an old version or another uid is a conflict, and one without a version is not', async () => {
      const path = `${leases}/conflicts`;
      const old = await send('POST', leases, lease('conflicts'));
      await hand('conflicts', 'b');
      const resourceVersion = versionOf(old);
      for (const write of [
        () => send('PUT', path, old),
        () => send('PATCH', path, { metadata: { resourceVersion }, spec: { holderIdentity: 'c' } }),
        () => send('DELETE', path, { preconditions: { resourceVersion } }),
        () => send('DELETE', path, { preconditions: { uid: 'another' } }),
      ])
        expect(await failureOf(write())).toMatchObject({ kind: 'conflict', status: 409 });
      expect(await failureOf(send('POST', leases, lease('conflicts')))).toMatchObject({
        kind: 'already-exists',
      });
      expect(await hand('conflicts', 'd')).toMatchObject({ spec: { holderIdentity: 'd' } });
    });

    test('a dry run is answered, but not stored', async () => {
      const created = await send('POST', leases, lease('dry'));
      expect(await hand('dry', 'b', { dryRun: 'All' })).toMatchObject({ spec: { holderIdentity: 'b' } });
      expect(await send('GET', `${leases}/dry`)).toEqual(created);
    });

    test('an invalid Lease is rejected', async () => {
      const invalid = { ...lease('invalid'), spec: { leaseDurationSeconds: 0 } };
      expect(await failureOf(send('POST', leases, invalid))).toMatchObject({ kind: 'invalid', status: 422 });
    });

    test.for([
      ['GET', `${leases}/missing`, 'leases.coordination.k8s.io "missing" not found', false],
      ['POST', collectionPath('Lease', 'missing'), 'namespaces "missing" not found', false],
      [
        'GET',
        '/apis/coordination.k8s.io/v1/things',
        'the server could not find the requested resource',
        true,
      ],
      [
        'POST',
        '/apis/admissionregistration.k8s.io/v1/things',
        'the server could not find the requested resource',
        true,
      ],
    ] as const)('%s %s says what is missing', async ([method, path, message, unserved]) => {
      const error = await failureOf(send(method, path, method === 'POST' ? lease('a') : undefined));
      expect(error).toMatchObject({ kind: 'not-found', message });
      expect(isNotServed(error)).toBe(unserved);
    });

    test('an unknown group is not served', async () => {
      const error = await failureOf(send('GET', '/apis/missing.example/v1/things'));
      // The answer is plain text up to Kubernetes 1.37, and a Status from 1.38 on.
      expect(['the API server answered with status 404', '404 page not found']).toContain(messageOf(error));
      expect(isNotServed(error)).toBe(true);
    });

    test('a writer takes over the stamps of the fields that it changes', async () => {
      await send('POST', leases, lease('stamps'), { fieldManager: 'first' });
      const stamps = listAt(
        await hand('stamps', 'b', { fieldManager: 'second' }),
        'metadata',
        'managedFields',
      );
      expect(stamps).toMatchObject([
        { manager: 'first', fieldsV1: { 'f:spec': { 'f:leaseDurationSeconds': {}, 'f:renewTime': {} } } },
        { manager: 'second', fieldsV1: { 'f:spec': { 'f:holderIdentity': {} } } },
      ]);
      const { dateMs } = await subject.client.request({ method: 'GET', path: '/version' });
      expect(dateMs! - Date.parse(textAt(stamps[1], 'time'))).toSatisfy(
        (ms: number) => ms >= 0 && ms < 20_000,
      );
    });

    test('the pages of a list show one version, and only metadata if that is asked for', async () => {
      const labels = { paged: 'yes' };
      for (const each of ['page-b', 'page-a', 'page-c'])
        await send('POST', maps, { metadata: { name: each, labels }, data: { key: 'value' } });
      const query = { labelSelector: 'paged=yes', limit: '2' };
      const first = await send('GET', maps, undefined, query);
      await send('DELETE', `${maps}/page-c`);
      const next = { ...query, continue: textAt(first, 'metadata', 'continue') };
      const accept = acceptHeaderFor({ metadataOnly: true }, 'list');
      const { body: second } = await subject.client.request({
        method: 'GET',
        path: maps,
        query: next,
        accept,
      });
      const items = [first, second].flatMap((page) => listAt(page, 'items'));
      expect(
        items.map((each) => [textAt(each, 'metadata', 'name'), jsonValueAt(each, 'data', 'key')]),
      ).toEqual([
        ['page-a', 'value'],
        ['page-b', 'value'],
        ['page-c', undefined],
      ]);
      expect(versionOf(second)).toBe(versionOf(first));
    });

    test('a watch shows what happened after its version, and a deletion has a version of its own', async () => {
      const created = await send('POST', leases, lease('watched'));
      const changed = await hand('watched', 'b');
      const query = { resourceVersion: versionOf(created), fieldSelector: 'metadata.name=watched' };
      const events = await watch(leases, query, 2, () => send('DELETE', `${leases}/watched`));
      expect(events).toMatchObject([
        { type: 'MODIFIED', object: changed },
        { type: 'DELETED', object: { spec: changed['spec'] } },
      ]);
      expect(BigInt(versionOf(jsonValueAt(events[1], 'object')))).toBeGreaterThan(BigInt(versionOf(changed)));
    });

    test('a watch without a version begins with what exists, and follows its label selector', async () => {
      await send('POST', maps, { metadata: { name: 'selected', labels: { selected: 'yes' } } });
      await vi.waitFor(async () => {
        const cached = await send('GET', maps, undefined, {
          labelSelector: 'selected',
          resourceVersion: '0',
        });
        expect(listAt(cached, 'items')).toHaveLength(1);
      }, eventually);
      const label = (selected: string): Promise<unknown> =>
        send('PATCH', `${maps}/selected`, { metadata: { labels: { selected } } });
      const events = await watch(maps, { labelSelector: 'selected=yes' }, 3, () =>
        label('no').then(() => label('yes')),
      );
      expect(events.map(summary)).toEqual(['ADDED selected', 'DELETED selected', 'ADDED selected']);
    });

    test('a status is written only through its subresource, and a deleted pod can still be watched', async () => {
      const pods = collectionPath('Pod', namespace);
      await failureOf(
        send('POST', collectionPath('ServiceAccount', namespace), { metadata: { name: 'default' } }),
      );
      const pod = { metadata: { name: 'pod' }, spec: { containers: [{ name: 'main', image: 'none' }] } };
      await send('POST', pods, pod);
      const reported = await send('PATCH', `${pods}/pod/status`, { status: { phase: 'Failed' } });
      expect(await send('PATCH', `${pods}/pod`, { status: { phase: 'Running' } })).toMatchObject({
        status: { phase: 'Failed' },
      });
      await send('DELETE', `${pods}/pod`);
      const [event] = await watch(
        pods,
        { resourceVersion: versionOf(reported), fieldSelector: 'metadata.name=pod' },
        1,
      );
      expect(event).toMatchObject({ object: { metadata: { name: 'pod' }, status: { phase: 'Failed' } } });
    });

    const rule = {
      apiGroups: ['coordination.k8s.io'],
      apiVersions: ['v1'],
      resources: ['leases'],
      operations: ['UPDATE'],
    };
    const namespaceSelector = selectNamespaces('In', [namespace]);

    test('a webhook sees the writes that its conditions select, and its failure policy decides if it is down', async () => {
      const entry = (holders: string, failurePolicy: string, clientConfig: JsonObject): JsonObject => ({
        name: `${holders.replace('|', '-')}.contract.example`,
        matchConditions: [
          { name: 'holder', expression: `object.spec.holderIdentity.matches('^(${holders})$')` },
        ],
        ...{ rules: [rule], namespaceSelector, failurePolicy, clientConfig },
        ...{ sideEffects: 'None', admissionReviewVersions: ['v1'] },
      });
      const down = { ...subject.webhook, url: `${textAt(subject.webhook, 'url')}/down` };
      const webhooks = [
        entry('refused|warned', 'Fail', subject.webhook),
        entry('closed', 'Fail', down),
        entry('open', 'Ignore', down),
      ];
      const path = collectionPath('ValidatingWebhookConfiguration');
      const created = await send('POST', leases, lease('hooked'));
      await send('POST', path, { metadata: { name: 'contract' }, webhooks });
      onTestFinished(async () => {
        await send('DELETE', `${path}/contract`);
      });

      const message =
        'the API server rejects the request: admission webhook "refused-warned.contract.example" denied the request: UPDATE from a to refused';
      await expect
        .poll(() => failureOf(hand('hooked', 'refused', { dryRun: 'All' })), eventually)
        .toMatchObject({ status: 403, message });
      const failed = await failureOf(hand('hooked', 'closed'));
      expect(failed).toMatchObject({ status: 500 });
      expect((failed as KubeError).message).toContain(
        'Internal error occurred: failed calling webhook "closed.contract.example": ',
      );
      await untilCached(await hand('hooked', 'open'));
      const request = {
        method: 'PATCH',
        path: `${leases}/hooked`,
        body: { spec: { holderIdentity: 'warned' } },
        contentType: 'application/merge-patch+json',
      } as const;
      const unnamed = await subject.client.request(request);
      expect(unnamed.warnings).toEqual(['UPDATE from open to warned']);
      await untilCached(unnamed.body);
      const named = await subject.client.request({ ...request, query: { fieldManager: 'kubectl-patch' } });
      expect(named.warnings).toEqual(['UPDATE from warned to warned by kubectl-patch']);
      // The conflict is found before the webhook is asked.
      const stale = withMetadataChanges(lease('hooked', 'refused'), { resourceVersion: versionOf(created) });
      expect(await failureOf(send('PUT', `${leases}/hooked`, stale))).toMatchObject({ kind: 'conflict' });
    });

    test('an admission policy reads its parameter, and evaluates only the variables that it uses', async () => {
      const metadata = { name: 'contract' };
      const policy = admissionPolicy(metadata, {
        failurePolicy: 'Fail',
        paramKind: leaseParamKind,
        matchConstraints: { resourceRules: [{ ...rule, resourceNames: ['ruled'] }] },
        variables: [
          { name: 'unused', expression: 'object.spec.missing' },
          { name: 'least', expression: '[int(params.spec.leaseDurationSeconds), 20].min()' },
        ],
        validations: [
          {
            expression: 'object.spec.holderIdentity != params.spec.holderIdentity',
            messageExpression: "'taken for ' + string(variables.least)",
            reason: 'Forbidden',
          },
        ],
      });
      const paramRef = leaseParamRef(namespace, 'parameter');
      const binding = admissionBinding(metadata, {
        policyName: 'contract',
        validationActions: ['Deny'],
        paramRef,
        matchResources: { namespaceSelector },
      });
      await send('POST', leases, lease('ruled'));
      await send('POST', leases, lease('parameter', 'b'));
      for (const object of [policy, binding]) {
        await send('POST', admissionCollectionPathOf(object), object);
        onTestFinished(async () => {
          await send('DELETE', admissionObjectPathOf(object));
        });
      }
      const attempt = (): Promise<unknown> => failureOf(hand('ruled', 'b', { dryRun: 'All' }));
      const message = `the API server rejects the request: leases.coordination.k8s.io "ruled" is forbidden: ValidatingAdmissionPolicy 'contract' with binding 'contract' denied request: taken for 15`;
      await expect.poll(attempt, eventually).toMatchObject({ status: 403, message });
      await hand('ruled', 'c');
      await send('DELETE', `${leases}/parameter`);
      await expect.poll(attempt, eventually).toBeNull();
    });
  });
}
