/** Ends of terms that a third party brings about: lockwarden, a person, or the API server in a coordinated election. */
import { expect, it } from 'vitest';
import { runDiagnoseCommand } from '../../../../../src/extras/diagnosis/command/diagnose.ts';
import type { LockLossIncident } from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import { timeAt } from '../../diagnosis/objects.ts';
import { temporaryFiles } from '../../../../support/commands/files.ts';
import { resultOf } from '../../../../support/commands/io.ts';
import { a, b, c, Scene } from './support/scene.ts';

const { fileOf } = temporaryFiles();

async function causesIn(scene: Scene, logs: readonly string[] = []): Promise<readonly string[]> {
  return (await diagnosed(scene, logs)).incidents.map(({ cause }) => cause);
}

interface Printed {
  readonly incidents: readonly LockLossIncident[];
  readonly otherFailures: readonly unknown[];
}

async function diagnosed(scene: Scene, logs: readonly string[] = []): Promise<Printed> {
  const log = logs.map((text, index) => fileOf(text, `${index}.log`));
  const options = { log, auditLog: [fileOf(scene.log)], allNamespaces: false, lockwardenNamespace: 'own' };
  const { text } = await resultOf((io) => runDiagnoseCommand({ ...options, output: 'json' }, io));
  return JSON.parse(text) as Printed;
}

const emptiedBy = (agent: string) => (scene: Scene) =>
  scene.leads('', [23, 23], { identity: '', verb: 'patch', agent });

it.each<[string, number, (scene: Scene) => Scene, string, string]>([
  ['the holder', 21.5, (scene) => scene.leads(a, [22, 22], { identity: '' }), 'Released', 'Released'],
  ['lockwarden', 21.5, emptiedBy('lockwarden'), 'PodDeleted', 'PodDeleted'],
  ['lockwarden, after further renewals', 15, emptiedBy('lockwarden'), 'PodDeleted', 'PodDeleted'],
  ['a person', 21.5, emptiedBy('kubectl/v1.34.0'), 'PodDeleted', 'Unknown'],
])('tells who released the lock of a deleted pod: %s', async (_, deletedAt, release, ...expected) => {
  const causesAt = (level: string): Promise<readonly string[]> => {
    const scene = new Scene(level).leads(a, [0, 20]).does(deletedAt, 'delete', `pods/${a}`);
    return causesIn(release(scene).leads(b, [24, 40], { transitions: 1 }));
  };
  expect([...(await causesAt('RequestResponse')), ...(await causesAt('Metadata'))]).toEqual(expected);
});

it.each([
  ['kube-apiserver/v1.34.0', ['Released']],
  ['manager/v1', ['Released', 'Unknown']],
])('counts a term of one write by %s only if its holder led', async (agent, causes) => {
  const scene = new Scene('RequestResponse')
    .leads(a, [0, 20], { releases: true })
    .leads('', [21, 21], { identity: `${b}_1`, agent, transitions: 1, spec: { leaseDurationSeconds: 5 } })
    .leads(c, [28, 50], { transitions: 2 });
  const acquired = (second: number): string =>
    `${timeAt(second)} I0101 00:00:00.000000 1 leaderelection.go:271] successfully acquired lease team/app\n`;
  expect(await causesIn(scene, [acquired(0), acquired(28)])).toEqual(causes);
});

it.each([
  [19.5, true],
  [21.5, false],
])('advises a release after a deletion at %d s only if no write may be one', async (deletedAt, isInDoubt) => {
  const scene = new Scene('Metadata').leads(a, [0, 20]).does(deletedAt, 'delete', `pods/${a}`);
  const [incident] = (await diagnosed(scene.leads(b, [37, 60]))).incidents;
  expect([incident?.cause, incident?.remedy === null]).toEqual(['PodDeleted', isInDoubt]);
  expect(incident?.advice.startsWith('Nothing, if the pod released')).toBe(isInDoubt);
});

it.each([
  ['RequestResponse', 40, ['PodDeleted', 'Forbidden']],
  ['Metadata', 40, ['PodDeleted', 'Forbidden']],
  ['RequestResponse', 62, ['PodDeleted']],
])(
  'blames a late takeover on rejections only if they lasted (%s, from %d s)',
  async (level, from, causes) => {
    const message = 'User "app" cannot update resource "leases"';
    const scene = new Scene(level)
      .leads(a, [0, 20])
      .does(21.5, 'delete', `pods/${a}`)
      .leads(b, [from, 66], { code: 403, message })
      .leads(b, [68, 90], { transitions: 1 })
      .leads(c, [0, 90], { lock: 'other', account: 'team:other' });
    const { incidents, otherFailures } = await diagnosed(scene);
    expect(incidents.map(({ cause }) => cause)).toEqual(causes);
    const isBlamed = incidents.some(({ advice }) => advice.startsWith('Grant the candidates'));
    expect([isBlamed, otherFailures.length]).toEqual(causes.length === 2 ? [true, 0] : [false, 1]);
  },
);
