/** One lock, with assertions on the response to a write, the stored object and the log. */
import { setTimeout as sleep } from 'node:timers/promises';

import { expect, vi } from 'vitest';

import type { SpecClauseId } from '../../../../src/core/clauses.ts';
import type { LockKind, LockRef } from '../../../../src/core/lock.ts';
import { reasonDescriptions, type ViolationReason } from '../../../../src/core/reasons.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import { lockRecordOf } from '../../../../src/core/time/stamps.ts';
import type { ObservedLock } from '../../../../src/webhook/judge/lock-table.ts';
import { readLock } from '../../../../src/core/locks/registry.ts';
import { objectAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import type { RejectionRecord } from '../../../../src/webhook/log/record-schema.ts';
import { requestLimits } from '../../../../src/webhook/https/limits.ts';
import { patience } from '../../../support/patience.ts';
import { leaderAnnotation, type Plural } from '../../../support/kube-client/cluster.ts';
import { messageOf, type Answer, type Place, type Writer } from './writer.ts';

/** A rule as messages name it: clause and reason. */
export type Rule = `${SpecClauseId} ${ViolationReason}`;

/** The expected result of an allowed write. */
export interface Expected {
  /** Fields of the stored record (null: absent), or null if the object is gone. */
  readonly record?: Readonly<Record<string, unknown>> | null;
  /** The warnings, in header order. */
  readonly warns?: readonly Rule[];
}

export interface TestLockPorts {
  readonly admin: Writer;
  readonly rejections: () => readonly RejectionRecord[];
  readonly untilLogged: () => Promise<void>;
  /** Undefined if the test cannot look into the server. */
  readonly shown: (lock: LockRef) => ObservedLock | null | undefined;
}

const pollMs = 20;

const absent = {
  holderIdentity: null,
  leaseDurationSeconds: null,
  acquireTime: null,
  renewTime: null,
  leaseTransitions: null,
};

const kinds: Readonly<Record<Plural, LockKind>> = {
  leases: 'Lease',
  configmaps: 'ConfigMap',
  endpoints: 'Endpoints',
};

/** The most frequent rejections have words of their own, which test/unit/core checks. */
const withOwnWords: readonly ViolationReason[] = ['PrematureTakeover', 'PrematureRecreation'];

/** A rejection describes its reason, unless only the rule's name fits into its 240 characters. */
function expectDescribed(message: string, reason: ViolationReason): void {
  if (withOwnWords.includes(reason)) return;
  const { length } = message.replace(/^.*? denied the request: /u, '');
  const wasLeftOut =
    !message.includes(reasonDescriptions[reason]) && length + reasonDescriptions[reason].length + 2 > 240;
  if (wasLeftOut) expect(length).toBeLessThanOrEqual(240);
  else expect(message).toContain(`: ${reasonDescriptions[reason]}`);
}

export class TestLock implements Place {
  readonly plural: Plural;
  readonly namespace: string;
  readonly name: string;
  readonly #ports: TestLockPorts;
  #writtenAt = 0;
  #knownAt = 0;

  constructor({ plural, namespace, name }: Place, ports: TestLockPorts) {
    this.plural = plural;
    this.namespace = namespace;
    this.name = name;
    this.#ports = ports;
  }

  /** The object as stored, or null. */
  async stored(): Promise<JsonObject | null> {
    const { status, body } = await this.#ports.admin.get(this);
    return status === 404 ? null : body;
  }

  /** The stored record, with null for what is absent. Null if there is no object. */
  async record(): Promise<JsonObject | null> {
    const stored = await this.stored();
    if (stored === null) return null;
    if (this.plural === 'leases') return { ...absent, ...objectAt(stored, 'spec') };
    const text = textAt(objectAt(objectAt(stored, 'metadata'), 'annotations'), leaderAnnotation);
    return { ...absent, ...(JSON.parse(text === '' ? '{}' : text) as JsonObject) };
  }

  /** The write succeeds, is stored, and leaves no line in the log. */
  async allows(write: () => Promise<Answer>, { record, warns = [] }: Expected = {}): Promise<Answer> {
    const before = this.rejections();
    const answer = await this.#judged(write, (each) => rulesIn(each).join() === warns.join());
    this.#writtenAt = performance.now();
    expect([200, 201], `${answer.status} ${messageOf(answer)}`).toContain(answer.status);
    expect(rulesIn(answer)).toEqual(warns);
    expect(this.rejections()).toEqual(before);
    if (record === null) expect(await this.stored()).toBeNull();
    else expect(versionOf(await this.stored())).toBe(versionOf(answer.body));
    if (record != null) expect(await this.record()).toMatchObject(record);
    return answer;
  }

  /** The write is rejected for this one reason, changes nothing, and leaves one line in the log, unless it only repeats one. */
  async rejects(write: () => Promise<Answer>, rule: Rule): Promise<void> {
    const [clause, reason] = rule.split(' ') as [SpecClauseId, ViolationReason];
    await this.#untilCached();
    const stored = await this.stored();
    const logged = this.rejections().length;
    const answer = await this.#judged(write, ({ status }) => status === 403);
    const { status, body, warnings } = answer;
    expect({ status, reason: body['reason'] }, warnings.join()).toEqual({ status: 403, reason: 'Forbidden' });
    expectDescribed(messageOf(answer), reason);
    expect(messageOf(answer)).toMatch(
      new RegExp(`\\[lockwarden ${rule}, ${builtInDefaults.policy}\\]$`, 'u'),
    );
    expect(await this.stored()).toEqual(stored);
    const expected = { rule: clause, reason, lockKind: kinds[this.plural], dryRun: false };
    await vi.waitFor(
      () => expect(this.rejections()).toContainEqual(expect.objectContaining(expected)),
      patience,
    );
    const [line, ...others] = this.rejections().slice(logged);
    expect(others).toEqual([]);
    if (line !== undefined) {
      expect(line).toMatchObject(expected);
      expect(withoutSpans(messageOf(answer))).toContain(withoutSpans(line.detail));
    }
  }

  /** Whether several replicas share the calls, each with its own memory and log. */
  get isReplicated(): boolean {
    return this.#ports.shown({ kind: 'Lease', namespace: this.namespace, name: this.name }) === undefined;
  }

  /** The log has one rejection of this lock, with these fields. A repeated write has one from each replica that it reached. */
  async logged(fields: Partial<RejectionRecord>, { retriesThrottled = false } = {}): Promise<void> {
    await this.#ports.untilLogged();
    const lines = this.rejections();
    const replicas = new Set(lines.map(({ instance }) => instance));
    const length = retriesThrottled ? Math.max(1, replicas.size) : 1;
    expect(lines).toMatchObject(Array.from({ length }, () => fields));
  }

  /** The log's rejections of real writes to this lock. */
  rejections(): readonly RejectionRecord[] {
    return this.#lines().filter((line) => !line.dryRun);
  }

  /** Waits until the server's watch has delivered the stored lease, if somebody holds it. */
  async seen(): Promise<void> {
    const lock = { kind: kinds[this.plural], namespace: this.namespace, name: this.name };
    const stored = readLock(lock.kind, (await this.stored()) ?? {});
    const isShown = (): boolean => (this.#ports.shown(lock)?.state.version ?? 0) >= (stored.version ?? 0);
    if (lockRecordOf(stored)?.holder != null && !this.isReplicated)
      await vi.waitUntil(isShown, { ...patience, interval: pollMs });
    this.#knownAt = performance.now();
  }

  /** Waits until the lease of the last allowed write has expired, also from the server's point of view. */
  async untilExpired(durationS: number): Promise<void> {
    await this.seen();
    const dueAt = Math.max(this.#writtenAt, this.#knownAt - builtInDefaults.toleranceMs) + durationS * 1000;
    await sleep(Math.max(0, dueAt - performance.now()));
  }

  /** lockwarden fails open if it is starved. That fails the case too, but with a message that does not blame a rule. */
  async #judged(write: () => Promise<Answer>, isExpected: (answer: Answer) => boolean): Promise<Answer> {
    const sentAt = performance.now();
    const answer = await write();
    const tookMs = Math.round(performance.now() - sentAt);
    await this.#ports.untilLogged();
    if (answer.status >= 300 || isExpected(answer) || tookMs < requestLimits.judgeTimeoutMs) return answer;
    throw new Error(`the write passed too late to have been checked, after ${tookMs} ms`);
  }

  #lines(): readonly RejectionRecord[] {
    const { namespace, name } = this;
    return this.#ports
      .rejections()
      .filter(
        (line) => line.namespace === namespace && line.name === name && line.lockKind === kinds[this.plural],
      );
  }

  /**
   * The API server may first judge a write by an object from its cache, and again by the one that is stored. Reading
   * "not older than" makes the cache catch up, so that what is rejected is rejected once.
   * SOURCE: https://kubernetes.io/docs/reference/using-api/api-concepts/#semantics-for-get-and-list
   */
  async #untilCached(): Promise<void> {
    const stored = await this.stored();
    if (stored === null) return;
    await this.#ports.admin.get(this, { resourceVersion: versionOf(stored) });
  }
}

/**
 * Whether the stand-in rejected for this reason. NB: the clause is not compared. Depending on the second in which the
 * requester's own stamp falls, the stand-in sees two changed entries (U19) or one (U18).
 */
export function isRejectedByStandIn(answer: Answer, reason: ViolationReason): boolean {
  return new RegExp(`\\[lockwarden U\\d+ ${reason}, switch\\]$`, 'u').test(messageOf(answer));
}

/** The rules in a response's warnings. Ignores the API server's own warnings, such as the deprecation of Endpoints. */
export function rulesIn({ warnings }: Answer): readonly string[] {
  return warnings.flatMap(
    (warning) => /\[lockwarden (?<rule>\w+ \w+), /u.exec(warning)?.groups?.['rule'] ?? [],
  );
}

function versionOf(object: JsonObject | null): string {
  return textAt(objectAt(object, 'metadata'), 'resourceVersion');
}

/** The API server may show the answer of the entry that fails closed, whose call has measured its own times. */
export function withoutSpans(message: string): string {
  return message.replaceAll(/(last renewed|expires in) [^;]*/gu, '$1');
}
