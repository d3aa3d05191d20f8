/** External certificates: rollouts from one source to another, and renewals that cannot be used. The invariants check every handshake. */
import { expect, test } from 'vitest';
import { splitBundle } from '../../src/certificates/bundle.ts';
import { caBundlesOf } from '../../src/certificates/observed-bundle.ts';
import { listAt, objectAt, textAt } from '../../src/general/json.ts';
import { replicasConfigMapName, readReplicaReports } from '../../src/webhook/replica/presence.ts';
import { BroughtCertificates, broughtSecretName } from './brought-certificates.ts';
import { inject } from './faults.ts';
import { play, type Scenario } from './scenario.ts';

const configurationIn = ({ cluster }: Scenario) =>
  cluster.api.etcd.get('ValidatingWebhookConfiguration', '', 'lockwarden');
const trusted = (scenario: Scenario) => splitBundle(caBundlesOf(configurationIn(scenario))?.[0] ?? '');
const failing = (scenario: Scenario) =>
  readReplicaReports(scenario.own('ConfigMap', replicasConfigMapName)).flatMap(
    ({ failures = [] }) => failures,
  );

async function bring({ cluster }: Scenario, name = broughtSecretName): Promise<BroughtCertificates> {
  const brought = new BroughtCertificates(cluster, name);
  await brought.renew();
  return brought;
}

/** As in the Deployment, an old replica stops only when a new one is ready. The leader is the last. `secrets`: one for each new replica. */
async function rollOut(scenario: Scenario, ...secrets: readonly string[]): Promise<void> {
  const { cluster, leader } = scenario;
  for (const [index, old] of [...cluster.replicas.filter((each) => each !== leader), leader].entries()) {
    const isOwn = secrets.length === 0;
    cluster.flags = isOwn
      ? { caValidity: '8760h', certificateValidity: '720h' }
      : { tlsSecret: secrets[index % secrets.length]! };
    const next = cluster.addReplica();
    await scenario.within(25_000, 'the new replica is ready', () => next.isAtWork);
    await scenario.wait(2_000);
    cluster.replicas.splice(cluster.replicas.indexOf(old), 1);
    cluster.protection.disturb(10_000);
    old.stop();
  }
  await scenario.within(30_000, 'only one CA is trusted', () => trusted(scenario).length === 1);
  await scenario.within(10_000, 'a replica leads', () => cluster.replicas.some(({ leads }) => leads));
}

test.each([
  ['is still there', null],
  ['does not exist', undefined],
  ['is damaged', { 'ca.crt': btoa('junk') }],
])('rollouts lead to external certificates, and back if lockwarden’s own Secret %s', (_, data) =>
  play(
    async (scenario) => {
      const { etcd } = scenario.cluster.api;
      await scenario.addWorkload();
      await bring(scenario);
      await rollOut(scenario, broughtSecretName);
      await scenario.wait(20_000);
      if (data === undefined) etcd.delete(scenario.secret);
      else if (data !== null) etcd.put({ ...scenario.secret, data });
      await rollOut(scenario);
      await scenario.untilAllIsWell(30_000);
    },
    { replicas: 2 },
  ),
);

test('if each replica has its own leaf, a follower gets a new CA first, and the old one leaves the bundle', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const brought = await bring(scenario, 'a');
      await brought.renew({ name: 'b', isNewCa: false });
      await rollOut(scenario, 'a', 'b');
      const [old] = trusted(scenario);
      const follower = cluster.replicas.findIndex(({ leads }) => !leads);
      await brought.renew({ name: 'ab'.charAt(follower), isNewCa: true });
      await scenario.within(
        20_000,
        'the follower serves it',
        () => !!cluster.replicas[follower]?.certPem?.startsWith(brought.leafPem),
      );
      await scenario.wait(10_000);
      expect(trusted(scenario)).toHaveLength(2);
      await brought.renew({ name: 'ba'.charAt(follower), isNewCa: false });
      await scenario.within(20_000, 'the old CA is gone', () => !trusted(scenario).includes(old!));
      expect(trusted(scenario)).toHaveLength(1);
    },
    { replicas: 2 },
  ));

test('a renewal without ca.crt is a failing task, and the leader still keeps the configuration', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const brought = await bring(scenario);
      await rollOut(scenario, broughtSecretName);
      const ca = trusted(scenario);
      const secret = scenario.own('Secret', broughtSecretName)!;
      cluster.api.etcd.put({ ...secret, data: { ...objectAt(secret, 'data'), 'ca.crt': '' } });
      await scenario.within(6_000, 'both replicas report it', () => failing(scenario).length === 2);
      expect(failing(scenario)[0]).toMatchObject({
        task: 'CertificateSource',
        reason: expect.stringContaining('`ca.crt` is missing') as string,
      });

      // A follower would only add the CA, and leave the missing entries as they are.
      const configuration = configurationIn(scenario)!;
      const names = () => listAt(configurationIn(scenario), 'webhooks').map((each) => textAt(each, 'name'));
      const before = names();
      cluster.protection.disturb(5_000);
      cluster.api.etcd.put({ ...configuration, webhooks: listAt(configuration, 'webhooks').slice(1) });
      inject(cluster, 'the CA bundle is emptied', 0);
      await scenario.wait(3_000);
      expect([names(), trusted(scenario)]).toEqual([before, ca]);
      expect(cluster.replicas.every(({ isAtWork }) => isAtWork)).toBe(true);

      await brought.renew();
      await scenario.within(2_000, 'the failure ends', () => failing(scenario).length === 0);
    },
    { replicas: 2 },
  ));
