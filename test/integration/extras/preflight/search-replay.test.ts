/**
 * Replays stories of the search on a real API server, with two replicas. After each step, the answer and the stored object must be those of
 * the model. To replay another story, save what the search has printed:
 *
 *     LOCKWARDEN_STORY=story.txt npx vitest run test/integration/extras/preflight/search-replay.test.ts
 */
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, afterEach, beforeAll, beforeEach, expect, inject, test } from 'vitest';

import { createKubeClient } from '../../../../src/kube-client/client.ts';
import { loadKubeconfig } from '../../../../src/kube-client/login/kubeconfig.ts';
import { lockRecordOf } from '../../../../src/core/time/stamps.ts';
import { parseReview } from '../../../../src/webhook/judge/review.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { readLock } from '../../../../src/core/locks/registry.ts';
import { failureOf, Namespace, withMetadata, withRecord } from '../../../support/kube-client/cluster.ts';
import { usual } from '../../../search/fixed.ts';
import { fieldsOf, kubectlManager } from '../../../search/object.ts';
import { knownStories } from '../../../search/stories.ts';
import { linesOf, play, rejectionOf, setupOf, type PlayedStep } from '../../../search/story.ts';
import { prelude, sides, type Setup, type Side, type WriteStep } from '../../../search/world.ts';
import { collectorName, identityOf, personName, podNames, type Actor } from '../../../search/writes.ts';
import { createTestNamespace, type TestNamespace } from '../../../support/identities.ts';
import { startRouter, type Router } from '../../support/in-process-replicas.ts';
import { clientFor, configurationsPath } from '../../support/requests.ts';
import { StoryLock } from '../../support/story-lock.ts';
import { StoryReplica } from '../../support/story-replicas.ts';

const kubeconfig = inject('kubeconfig');
const client = clientFor(kubeconfig);
const name = `search-replay-${process.pid}`;

interface Writer {
  readonly locks: Namespace;
  readonly userInfo: JsonObject;
}

let team: TestNamespace;
let own: Namespace;
let admin: Namespace;
let router: Router;
let writers: Record<Actor, Writer>;
let replicas: Record<Side, StoryReplica>;

async function podWriter(pod: string): Promise<Writer> {
  const { config, user, podUid } = await team.pod(pod, 'app');
  const extra = {
    'authentication.kubernetes.io/pod-name': [pod],
    'authentication.kubernetes.io/pod-uid': [podUid],
  };
  return { locks: new Namespace(createKubeClient(config), team.name), userInfo: { username: user, extra } };
}

function userWriter(user: string): Writer {
  const impersonate = { user, groups: ['system:masters'] };
  const asUser = createKubeClient(loadKubeconfig({ file: kubeconfig }), { impersonate });
  return { locks: new Namespace(asUser, team.name), userInfo: { username: user } };
}

beforeAll(async () => {
  team = await createTestNamespace(kubeconfig, 'search-replay');
  admin = new Namespace(client, team.name);
  own = await Namespace.create(client, `${team.name}-own`);
  await team.serviceAccount('app');
  router = await startRouter(name, team.name, () => true);
  await client.request({ method: 'POST', path: configurationsPath, body: router.configuration });
  writers = {
    leader: await podWriter(podNames.leader),
    candidate: await podWriter(podNames.candidate),
    stranger: await podWriter(podNames.stranger),
    collector: userWriter(collectorName),
    person: userWriter(personName),
  };
  // A new registration takes effect within a second. These writes may fail, because no replica checks yet.
  for (let count = 0; router.calls === 0; count++) await failureOf(admin.post('leases', `probe-${count}`));
});

afterAll(async () => {
  await client.request({ method: 'DELETE', path: `${configurationsPath}/${name}` });
  await router.close();
  await team.clear();
  for (const { locks } of Object.values(writers)) locks.client.close();
  client.close();
});

beforeEach(async () => {
  const start = () => new StoryReplica(client, own.name).start();
  const [A, B] = await Promise.all([start(), start()]);
  replicas = { A, B };
});

afterEach(() => Promise.all(sides.map((side) => replicas[side].replica.stop())));

class Replay {
  readonly lock: StoryLock;
  readonly #hasKubeconfig: boolean;
  readonly #objects: Record<'current' | 'previous' | 'first', JsonObject | null> = {
    current: null,
    previous: null,
    first: null,
  };

  constructor({ kind, hasKubeconfig }: Setup) {
    this.#hasKubeconfig = hasKubeconfig === true;
    this.lock = new StoryLock({ kind, namespace: team.name, name: randomUUID() });
    for (const side of sides) replicas[side].lockName = this.lock.ref.name;
  }

  async perform(played: PlayedStep): Promise<void> {
    const { step, text, before, world, broken } = played;
    if (step.kind === 'wait') await sleep(step.ms);
    if (step.kind === 'replica') await replicas[step.side].change(step.change);
    if (step.kind === 'leader ends')
      await admin.client.request({
        method: 'DELETE',
        path: `/api/v1/namespaces/${team.name}/pods/${podNames.leader}`,
      });
    if (step.kind === 'write') {
      if (step.isInTime) await this.#deliver(played);
      const write = () => this.#write(step, before.nowMs);
      expect(await (step.isSlow ? replicas[step.side].slowly(write) : write()), text).toBe(
        rejectionOf(played),
      );
    }
    if (broken !== null) return;
    const state = await this.#read();
    const stored = state && {
      holder: lockRecordOf(state)?.holder ?? null,
      terminating: state.terminating,
      hasStamps: state.stamps.count > 0,
    };
    const { object } = world;
    expect(stored, text).toEqual(
      object && {
        holder: fieldsOf(object).holder,
        terminating: object.terminating,
        hasStamps: object.hasStamps,
      },
    );
    const version = state === null || state.reading.kind === 'none' ? null : Number(state.version);
    for (const side of sides)
      await replicas[side].untilShown(this.lock.ref, version, world[side].lateEvents?.length ?? null);
    await replicas.A.untilTold(this.lock.ref, replicas.B);
    await replicas.B.untilTold(this.lock.ref, replicas.A);
  }

  /** These replicas do not wait, so they get beforehand what has arrived during the wait in the model. */
  async #deliver({ before, world }: PlayedStep): Promise<void> {
    const added = world.object === before.object ? 0 : 1;
    for (const side of sides) {
      replicas[side].showLateEvents((world[side].lateEvents?.length ?? 0) - added);
      if (before[side].areFactsLate) await replicas[side].change('facts arrive');
    }
    await replicas.A.untilTold(this.lock.ref, replicas.B);
    await replicas.B.untilTold(this.lock.ref, replicas.A);
    for (const side of sides) if (before[side].areFactsLate) await replicas[side].change('facts fall behind');
  }

  #writerOf(actor: Actor): Writer {
    return writers[this.#hasKubeconfig && actor !== 'collector' ? 'person' : actor];
  }

  async #read() {
    const objects = this.#objects;
    const current = await this.lock.read(admin);
    if (JSON.stringify(current) !== JSON.stringify(objects.current))
      Object.assign(objects, { current, previous: objects.current, first: objects.first ?? current });
    return current && readLock(this.lock.ref.kind, current);
  }

  /** Resolves to the clause that rejected the write, or null. */
  async #write(step: WriteStep, nowMs: number): Promise<string | null> {
    const { write, side, lostOn } = step;
    router.judge = replicas[side].replica;
    if (lostOn !== undefined) return this.#review(step, this.#objects[lostOn], nowMs).then(() => null);
    if (step.isApplied && write.request.verb === 'create') {
      const request = { ...write.request, verb: 'update' } as const;
      await this.#review({ ...step, write: { ...write, request } }, this.#objects.previous, nowMs);
    }
    const failure = await failureOf(
      this.lock.send(this.#writerOf(write.actor).locks, write.request, this.#objects.current, nowMs),
    );
    if (failure === null || failure.reason === 'AlreadyExists') return null;
    return /\[lockwarden (\w+)/.exec(failure.message)?.[1] ?? failure.message;
  }

  /** A real API server cannot be told to use an old object, so the test sends the review of a lost write itself. */
  async #review(
    { write: { actor, request }, side }: WriteStep,
    old: JsonObject | null,
    nowMs: number,
  ): Promise<void> {
    const { kind, namespace, name } = this.lock.ref;
    const group = kind === 'Lease' ? 'coordination.k8s.io' : '';
    const oldObject = request.verb === 'create' ? null : old;
    const object = request.verb === 'delete' ? null : this.lock.objectWith(request.content, oldObject, nowMs);
    const review = {
      uid: randomUUID(),
      kind: { group, version: 'v1', kind },
      resource: { group, version: 'v1', resource: this.lock.plural },
      operation: request.verb.toUpperCase(),
      userInfo: this.#writerOf(actor).userInfo,
      ...(request.verb !== 'delete' && request.isByHand && { options: { fieldManager: kubectlManager } }),
      ...{ namespace, name, oldObject },
      object: object && (oldObject === null ? withMetadata(object, { uid: randomUUID() }) : object),
    };
    const parsed = parseReview(
      Buffer.from(
        JSON.stringify({ apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', request: review }),
      ),
    );
    if (!parsed.ok) throw new Error(`the review is invalid: ${JSON.stringify(parsed)}`);
    await replicas[side].replica.handler(parsed.request);
  }
}

/** The lock needs to be a lease old only for a story that is reviewed on an old object. */
async function replay(setup: Setup, lines: readonly string[]): Promise<Replay> {
  if (setup.leaderPod === 'found') throw new Error('a story with an old leader cannot be replayed');
  const played = await play(setup, lines);
  const looksBack = played.some(({ step }) => step.kind === 'write' && step.lostOn === 'first');
  const stage = new Replay(setup);
  for (const each of await prelude(setup))
    if (looksBack || each.step.kind !== 'wait') await stage.perform({ ...each, text: 'the beginning' });
    // An election is running only if it was renewed after the second of its creation.
    else if (
      each.before.cached.previous === null &&
      (setup.thief === 'person' || setup.hasKubeconfig === true || setup.identities === 'UUID')
    )
      await sleep(1_000);
  for (const each of played) await stage.perform(each);
  if (played.at(-1)?.world.hasLeaderEnded === true) {
    writers.leader.locks.client.close();
    writers.leader = await podWriter(podNames.leader);
  }
  return stage;
}

const file = process.env['LOCKWARDEN_STORY'];

if (file === undefined) {
  test.for(knownStories)('$name', async ({ setup, lines }) => {
    await replay({ ...usual, ...setup }, lines);
  });

  test('a ConfigMap that is deleted and applied again at once stays protected', async () => {
    const setup = { ...usual, kind: 'ConfigMap' } as const;
    const { locks } = writers.stranger;
    for (let round = 0; round < 12; round++) {
      const { name } = (await replay(setup, [])).lock.ref;
      const record = {
        holderIdentity: identityOf('stranger', setup),
        leaseDurationSeconds: 15,
        renewTime: new Date().toISOString(),
      };
      await locks.delete('configmaps', name);
      const failure = await failureOf(
        locks.patch('configmaps', name, 'apply', withRecord({}, JSON.stringify(record))),
      );
      expect(failure?.message).toMatch(/\[lockwarden (C3|U15) /);
    }
  });
} else {
  const story = readFileSync(file, 'utf8');
  test(`the API server does what the model does in ${file}`, async () => {
    expect(linesOf(story), 'the numbered steps of the story').not.toEqual([]);
    await replay({ ...usual, ...setupOf(story) }, linesOf(story));
  });
}
