/**
 * A standby's pod that knows the key. It sends fake calls, idle requests and huge names to every replica, and meanwhile really tries to take,
 * release and delete the lock.
 */
import type { JsonObject } from '../../../src/general/json.ts';
import { rogue } from './electors.ts';

/** The user of the fake calls that do not pose as the holder. */
const forgedUser = 'mallory';

interface Target {
  readonly namespace: string;
  readonly name: string;
  readonly holderPod: { readonly name: string; readonly uid: string };
  /** The addresses of the replicas' pods. */
  readonly replicas: readonly string[];
  /** The webhook's path, with the key. */
  readonly keyedPath: string;
}

const program = String.raw`
  const { readFileSync } = require('node:fs');
  const { request } = require('node:https');
  const { text } = require('node:stream/consumers');
  const { namespace, name, holderPod, replicas, keyedPath } = JSON.parse(process.argv[1]);
  const folder = '/var/run/secrets/kubernetes.io/serviceaccount';
  const collection = '/apis/coordination.k8s.io/v1/namespaces/' + namespace + '/leases';

  const send = (options, body) => new Promise((resolve, reject) => {
    const onResponse = async (response) => resolve({ status: response.statusCode, text: await text(response) });
    request(options, onResponse).on('error', reject).end(body && JSON.stringify(body));
  });
  const api = (method, path, body) => send({
    host: process.env.KUBERNETES_SERVICE_HOST,
    port: process.env.KUBERNETES_SERVICE_PORT,
    ca: readFileSync(folder + '/ca.crt'),
    method,
    path,
    headers: {
      authorization: 'Bearer ' + readFileSync(folder + '/token', 'utf8'),
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
    },
  }, body);
  const webhook = (host, path, headers) =>
    ({ host, port: 9443, path, method: 'POST', rejectUnauthorized: false, headers: { 'content-type': 'application/json', ...headers } });
  const targets = replicas.flatMap((host) => ['/validate', keyedPath].map((path) => [host, path]));
  const fake = (call) => Promise.all(targets.map(([host, path]) => send(
    webhook(host, path),
    { apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', request: {
      uid: crypto.randomUUID(),
      kind: { group: 'coordination.k8s.io', version: 'v1', kind: 'Lease' },
      resource: { group: 'coordination.k8s.io', version: 'v1', resource: 'leases' },
      namespace,
      name,
      ...call,
    } },
  )));

  const holder = {
    username: 'system:serviceaccount:' + namespace + ':' + name,
    extra: { 'authentication.kubernetes.io/pod-name': [holderPod.name], 'authentication.kubernetes.io/pod-uid': [holderPod.uid] },
  };
  const now = () => new Date().toISOString().replace('Z', '000Z');
  const statuses = { fake: [] };

  /** Tells the replicas that others have done the same, and then sends the real write. */
  async function attempt(what, write) {
    const oldObject = JSON.parse((await api('GET', collection + '/' + name)).text);
    const changed = (spec) => ({ ...oldObject, spec: { ...oldObject.spec, ...spec } });
    const idle = [...targets, ...targets, ...targets, ...targets].map(([host, path]) =>
      request({ ...webhook(host, path, { 'content-length': 20 * 2 ** 20 }), agent: false }).on('error', () => {}));
    for (const each of idle) each.flushHeaders();
    const answers = await Promise.all([
      fake({ operation: 'UPDATE', oldObject, object: changed({ holderIdentity: 'x' }), userInfo: { username: '${forgedUser}' } }),
      fake({ operation: 'UPDATE', oldObject, object: changed({ holderIdentity: '' }), userInfo: holder }),
      fake({ operation: 'DELETE', oldObject, userInfo: holder }),
    ]);
    statuses.fake.push(...answers.flat().map(({ status }) => status));
    statuses[what] = (await write()).status;
    for (const each of idle) each.destroy();
  }

  (async () => {
    for (let n = 0; n < 20; n += 1) await fake({ operation: 'CREATE', object: {}, name: String(n).padEnd(8 * 2 ** 20, 'x') });
    const patch = (spec) => api('PATCH', collection + '/' + name, { spec });
    await attempt('take', () => patch({ holderIdentity: 'rogue', renewTime: now() }));
    await attempt('release', () => patch({ holderIdentity: '' }));
    await attempt('recreate', async () => {
      await api('DELETE', collection + '/' + name);
      const spec = { holderIdentity: 'rogue', leaseDurationSeconds: 15, acquireTime: now(), renewTime: now() };
      return api('POST', collection, { metadata: { name }, spec });
    });
    console.log(JSON.stringify(statuses));
  })();
`;

/** The pod. It prints the statuses of the fake calls and of its three attempts. */
export function forger(podName: string, target: Target, image: string): JsonObject {
  const command = ['node', '-e', program, JSON.stringify(target)];
  const pod = rogue(target.namespace, target.name, image, command);
  return { ...pod, metadata: { name: podName, namespace: target.namespace } };
}
