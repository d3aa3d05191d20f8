/** The patches that make the Deployment run an image, or a program from Secrets. Pure. */
import { defaultImageKey } from '../../inspect/cluster/snapshot/mode-source.ts';
import type { Container, Deployment } from '../../kube-client/objects.ts';
import type { Program } from './program.ts';
import { unpackerName } from './source.ts';

/**
 * The script that verifies and unpacks the program in the init container, with the digest and two folders as its arguments. It needs no
 * shell, which some images lack, and it is part of the pod, so nothing from the Secrets runs before it is checked.
 */
const unpackScript = `const fs = require('fs'), path = require('path');
const [digest, from, to] = process.argv.slice(1);
const fail = (message) => { console.error(message); process.exit(1); };
if (parseInt(process.versions.node) < 26) fail('lockwarden needs Node 26 or later, and this image has ' + process.version + '; install again with --node-image, and name a newer one');
const parts = fs.readdirSync(from).filter((name) => !name.startsWith('.')).sort().map((name) => fs.readFileSync(path.join(from, name)));
let whole = '';
try { whole = require('zlib').gunzipSync(Buffer.concat(parts)); } catch {}
if (require('crypto').createHash('sha256').update(whole).digest('hex') !== digest)
  fail('the program in the Secrets was altered');
for (const [name, text] of Object.entries(JSON.parse(whole))) {
  fs.mkdirSync(path.dirname(path.join(to, name)), { recursive: true });
  fs.writeFileSync(path.join(to, name), text);
}
`;

/** Makes the end of the log the reason of a crash, which the installer shows. */
const terminationMessagePolicy = 'FallbackToLogsOnError';

function deploymentPatch(defaultImage: string, spec: NonNullable<Deployment['spec']>): Deployment {
  const metadata = { name: 'lockwarden', annotations: { [defaultImageKey]: defaultImage } };
  return { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec };
}

/** The patch that runs an image of lockwarden: the user's, or else the published one. */
export function imagePatch(chosen: string | null, published: string): Deployment {
  const containers = [{ name: 'lockwarden', image: chosen ?? published, terminationMessagePolicy }];
  return deploymentPatch(chosen === null ? published : '', { template: { spec: { containers } } });
}

/** The patch that runs the program from Secrets on an image of Node: the user's, or else the default one. */
export function programPatch(chosen: string | null, { digest, parts, runtime }: Program): Deployment {
  const image = chosen ?? runtime.base;
  const replica: Container = {
    name: 'lockwarden',
    image,
    command: runtime.command,
    env: Object.entries(runtime.env).map(([name, value]) => ({ name, value })),
    volumeMounts: [{ name: 'app', mountPath: '/app', readOnly: true }],
    terminationMessagePolicy,
  };
  const volumes = [
    { name: 'app', emptyDir: { sizeLimit: '32Mi' } },
    { name: 'program', projected: { sources: parts.map(({ name }) => ({ secret: { name } })) } },
  ];
  return deploymentPatch(chosen === null ? image : '', {
    // LIMIT: each revision keeps the Secrets of its program, which take 1 MB of etcd.
    revisionHistoryLimit: 2,
    template: {
      // Otherwise the cluster autoscaler would keep every node with such a volume.
      metadata: { annotations: { 'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes': 'app' } },
      spec: { initContainers: [unpacker(image, digest)], containers: [replica], volumes },
    },
  });
}

function unpacker(image: string, digest: string): Container {
  return {
    name: unpackerName,
    image,
    imagePullPolicy: 'IfNotPresent',
    command: ['node', '--eval', unpackScript, digest, '/program', '/app'],
    volumeMounts: [
      { name: 'program', mountPath: '/program', readOnly: true },
      { name: 'app', mountPath: '/app' },
    ],
    // A pod reserves the larger of this and the replica's request, and not their sum.
    resources: { requests: { cpu: '100m', memory: '128Mi' }, limits: { memory: '256Mi' } },
    securityContext: {
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ['ALL'] },
    },
    terminationMessagePolicy,
  };
}
