/** The patches that make the Deployment run an image, or a program from Secrets. Pure. */
import { defaultImageKey } from '../../inspect/cluster/snapshot/mode-source.ts';
import type { Container, Deployment } from '../../kube-client/objects.ts';
import { loaderCommand, programFolder } from './loader.ts';
import type { Program } from './program.ts';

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

/**
 * Up to 0.10.0, the volume was called `program`, and an init container checked it against that release's digest. `kubectl apply` leaves
 * such a container in place after `kubectl rollout undo`, and it would stop every pod if its volume had another program.
 */
const volumeName = 'code';

/** The patch that runs the program from Secrets on an image of Node: the user's, or else the default one. */
export function programPatch(chosen: string | null, program: Program): Deployment {
  const { parts, runtime } = program;
  const image = chosen ?? runtime.base;
  const replica: Container = {
    name: 'lockwarden',
    image,
    command: loaderCommand(program),
    env: Object.entries(runtime.env).map(([name, value]) => ({ name, value })),
    volumeMounts: [{ name: volumeName, mountPath: programFolder, readOnly: true }],
    terminationMessagePolicy,
  };
  const sources = parts.map(({ name }) => ({ secret: { name } }));
  return deploymentPatch(chosen === null ? image : '', {
    // LIMIT: each revision keeps the Secrets of its program, which take 1 MB of etcd.
    revisionHistoryLimit: 2,
    template: { spec: { containers: [replica], volumes: [{ name: volumeName, projected: { sources } }] } },
  });
}
