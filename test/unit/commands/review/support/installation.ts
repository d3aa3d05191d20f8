/** A cluster with pods of lockwarden, their logs and a summary. Times are in minutes before now. */
import { onTestFinished } from 'vitest';
import { objectPath } from '../../../../../src/kube-client/paths.ts';
import { heartbeatLocation } from '../../../../../src/inspect/cluster/reading/installation.ts';
import { ownBindingLocation } from '../../../../../src/inspect/cluster/reading/own-namespace.ts';
import { systemClock } from '../../../../../src/runtime/clock.ts';
import type { ReviewCommandOptions } from '../../../../../src/commands/review/options.ts';
import { runReviewCommand } from '../../../../../src/commands/review/review.ts';
import { runReviewShowCommand, type ReviewShowOptions } from '../../../../../src/commands/review/show.ts';
import { messageOf } from '../../../../../src/runtime/errors.ts';
import type { PolicyRef } from '../../../../../src/policy/policy-ref.ts';
import { apiVersion } from '../../../../../src/policy/api.ts';
import type { RejectionRecord } from '../../../../../src/webhook/log/record-schema.ts';
import { violationLogMessages, processStartLogMessage } from '../../../../../src/webhook/log/record.ts';
import {
  emptySummary,
  summaryDataKey,
  summaryConfigMapRef,
  type ReplicaRun,
  type ActivitySummary,
} from '../../../../../src/features/summary/summary.ts';
import type { SharedLockFacts } from '../../../../../src/core/memory/shared-facts.ts';
import { encodeFactLine } from '../../../../../src/webhook/facts/fact-entry.ts';
import { shardNameOf } from '../../../../../src/webhook/facts/fact-shard.ts';
import { kubeconfigText } from '../../../../support/kube-client/fake-api-server.ts';
import { t0, type Written } from '../../../../support/inspect/leases.ts';
import { record } from '../../../../support/webhook/log-records.ts';
import { Cluster } from '../../../../support/inspect/cluster.ts';
import { fakeIo, sources, tempFile } from '../../../../support/commands/review.ts';
import { ownWebhookConfigurationApiPath } from '../../../../support/paths.ts';
import type { CommandIo } from '../../../../../src/commands/cli/io.ts';
import { PolicyStore } from '../../../../../src/policy/store.ts';
import { labelsOf } from '../../../../../src/kube-client/resource.ts';
import { textAt } from '../../../../../src/general/json.ts';
import { NotingReplica } from '../../../../support/policy/noting-replica.ts';
import { fencePolicyNamePrefix } from '../../../../../src/webhook/registration/fence-names.ts';

export const podsPath = '/api/v1/namespaces/lockwarden-system/pods';
export const week = 7 * 1_440;
export const ago = (minutes: number): number => t0 - minutes * 60_000;
export const time = (minutes: number): string => new Date(ago(minutes)).toISOString();

export function startLine(minutes: number): object {
  return { level: 'info', time: time(minutes), msg: processStartLogMessage };
}

export function violation(minutes: number, more: Partial<RejectionRecord> = {}): RejectionRecord {
  const times = { firstSeen: time(minutes), lastSeen: time(minutes) };
  return record({ instance: 'a', enforcement: 'Audit', reviewUid: `8f14e45f-${minutes}`, ...times, ...more });
}

export function violationLine(...args: Parameters<typeof violation>): object {
  const fields = violation(...args);
  return {
    level: 'info',
    time: fields.lastSeen,
    ...fields,
    msg: violationLogMessages[fields.enforcement],
  };
}

/** A row of the summary, with one write at each of the times. */
export function row(
  minutes: readonly number[],
  more: Partial<RejectionRecord> = {},
): ActivitySummary['violations'][number] {
  return {
    record: violation(minutes[0] ?? 0, more),
    tally: minutes.map((each) => [ago(each), ago(each), 1]),
  };
}

export function run(
  replica: string,
  from: number,
  saved: number,
  more: Partial<ReplicaRun> = {},
): ReplicaRun {
  const times = { fromMs: ago(from), savedMs: ago(saved), aliveMs: ago(saved) };
  const state = { hasEnded: false, isWatching: true, isLogging: true };
  return { id: `${replica}@${from}`, replica, batch: 1, ...times, ...state, ...more };
}

interface Pod {
  readonly started: number;
  /** By default, only the first line of the process. */
  readonly log?: readonly object[];
  readonly isUnreachable?: boolean;
  readonly previous?: readonly object[];
}

export interface Installation {
  readonly pods?: Readonly<Record<string, Pod>>;
  readonly summary?: Partial<ActivitySummary> | 'damaged';
  /** Policies by their `namespace/name`, or by their name alone. */
  readonly policies?: Readonly<Record<string, object>>;
  /** More metadata for policies and namespaces, by their names. A policy is an hour old by default. */
  readonly metadata?: Readonly<Record<string, object>>;
  /** The policies as they were created, if they were all edited ten minutes ago. */
  readonly earlierPolicies?: Readonly<Record<string, object>>;
  readonly statuses?: Readonly<Record<string, object>>;
  readonly isEnforcing?: boolean;
  /** The version of `lockwarden install` that has made it. */
  readonly installedBy?: string;
  /** The name of a Lease in `team`. */
  readonly lease?: string;
  readonly written?: Written;
  /** The ServiceAccount of a pod that is named after the holder of that Lease. */
  readonly account?: string;
  /** What the replicas have shared about that Lease. */
  readonly facts?: SharedLockFacts;
  /** The spec of lockwarden's heartbeat. */
  readonly heartbeat?: object;
  readonly hasFence?: boolean;
  readonly isLeasesOnly?: boolean;
  readonly forbidden?: readonly string[];
}

/** Audit-only for over a week. The pod `old` was replaced by `a` an hour ago. */
export function afterRollout(
  summary: Partial<ActivitySummary> = {},
  log: readonly object[] = [],
): Installation {
  return {
    pods: { a: { started: 61, log: [startLine(61), ...log] } },
    summary: {
      watched: [{ fromMs: ago(week + 60), toMs: ago(2) }],
      runs: [run('old', week + 60, 60, { hasEnded: true }), run('a', 61, 2)],
      changes: [{ namespace: 'team', tally: [[ago(3_000), ago(100), 14]] }],
      ...summary,
    },
  };
}

interface Result {
  readonly out: string;
  readonly err: string;
  readonly code: number;
}

interface Commands {
  readonly cluster: Cluster;
  readonly kubeconfig: string;
  readonly review: (options?: Partial<ReviewCommandOptions>) => Promise<Result>;
  readonly show: (uid: string, options?: Partial<ReviewShowOptions>) => Promise<Result>;
}

export async function install(installation: Installation): Promise<Commands> {
  const { pods = {}, summary, forbidden = [], written = {}, account } = installation;
  const cluster = await Cluster.start();
  onTestFinished(() => cluster.server.close());
  for (const path of forbidden) cluster.forbidden.add(path);
  servePods(cluster, pods);
  if (installation.lease !== undefined) cluster.leases('team', { [installation.lease]: written });
  if (account !== undefined)
    cluster.lists.set('/api/v1/namespaces/team/pods', [
      {
        metadata: { name: written.holder?.split('_')[0], namespace: 'team' },
        spec: { serviceAccountName: account },
      },
    ]);
  if (installation.heartbeat !== undefined)
    cluster.objects.set(objectPath(heartbeatLocation('lockwarden-system')), { spec: installation.heartbeat });
  serveFacts(cluster, installation);
  servePolicies(cluster, installation);
  serveBinding(cluster, installation);
  if (installation.isLeasesOnly === true)
    cluster.objects.set(ownWebhookConfigurationApiPath, { webhooks: [{ name: 'leases.lockwarden.dev' }] });
  if (installation.hasFence === true)
    cluster.lists.set('/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings', [
      { metadata: { name: 'fence' }, spec: { policyName: `${fencePolicyNamePrefix}team.orders` } },
    ]);
  const text =
    summary === 'damaged'
      ? '{'
      : JSON.stringify({ ...emptySummary(), checks: notedChecksOf(installation), ...summary });
  if (summary !== undefined)
    cluster.objects.set(objectPath(summaryConfigMapRef('lockwarden-system')), {
      data: { [summaryDataKey]: text },
    });

  const common = { ...sources, cluster: true, kubeconfig: tempFile(kubeconfigText(cluster.server.url)) };
  return {
    cluster,
    kubeconfig: common.kubeconfig,
    review: (options = {}) =>
      resultOf((io) =>
        runReviewCommand({ ...common, output: 'table', follow: false, since: '7d', ...options }, io),
      ),
    show: (uid, options = {}) =>
      resultOf((io) => runReviewShowCommand({ ...common, uid, output: 'text', ...options }, io)),
  };
}

/** The notes of a replica that has run for weeks, and has seen each policy being created. */
function notedChecksOf({
  policies = {},
  earlierPolicies = policies,
  metadata = {},
}: Installation): ActivitySummary['checks'] {
  const store = new PolicyStore('lockwarden-system');
  for (const name of ['team', 'kube-system', 'lockwarden-system'])
    store.putNamespace(name, labelsOf({ metadata: metadata[name] }));
  const replica = new NotingReplica(store, ago(4 * week));
  const showAt = (atMs: number, specs: readonly (readonly [string, object])[]): void => {
    for (const [path, spec] of specs) store.put({ ref: policyRefOf(path), generation: 1, spec });
    replica.look(atMs);
  };
  const createdMsOf = ([path]: [string, object]): number =>
    Date.parse(textAt(metadata[path], 'creationTimestamp') || time(60));
  const created = Object.entries(earlierPolicies).toSorted((a, b) => createdMsOf(a) - createdMsOf(b));
  for (const [atMs, specs] of Map.groupBy(created, createdMsOf)) showAt(atMs, specs);
  showAt(ago(10), Object.entries(policies));
  replica.look(t0);
  return replica.save(undefined);
}

export function policyRefOf(path: string): PolicyRef {
  const [name = '', namespace = ''] = path.split('/').toReversed();
  return { kind: namespace === '' ? 'ClusterLockPolicy' : 'LockPolicy', namespace, name };
}

export const clockAtT0 = { ...systemClock(), wallMs: (): number => t0 };

/** A failure is printed and ends with 1, as in the program. */
async function resultOf(command: (io: CommandIo) => Promise<number>) {
  const { io, written } = fakeIo();
  const code = await command({ ...io, clock: clockAtT0 }).catch((error: unknown) => {
    written.err += `lockwarden: ${messageOf(error)}\n`;
    return 1;
  });
  return { ...written, code };
}

function servePods(cluster: Cluster, pods: Readonly<Record<string, Pod>>): void {
  const labels = { 'app.kubernetes.io/name': 'lockwarden', 'app.kubernetes.io/component': 'webhook' };
  const items = Object.entries(pods).map(([name, { started, previous }]) => {
    const status = {
      restartCount: Number(previous !== undefined),
      state: { running: { startedAt: time(started) } },
    };
    return {
      metadata: { name, uid: name, labels },
      spec: { containers: [{ name: 'lockwarden' }] },
      status: { containerStatuses: [{ name: 'lockwarden', ...status }] },
    };
  });
  cluster.lists.set(podsPath, items);
  const { intercept } = cluster;
  cluster.intercept = (asked) => {
    const { pathname, searchParams } = asked.url;
    const pod = pods[/\/pods\/([^/]+)\/log$/.exec(pathname)?.[1] ?? ''];
    if (pod === undefined || cluster.forbidden.has(pathname)) return intercept(asked);
    if (pod.isUnreachable) {
      asked.reply(500, { message: 'no route to its node' });
      return true;
    }
    const all = (searchParams.has('previous') ? pod.previous : pod.log) ?? [startLine(pod.started)];
    const sinceMs = Date.parse(searchParams.get('sinceTime') ?? '1970-01-01');
    const lines = all.filter((line) => Date.parse((line as { time: string }).time) >= sinceMs);
    const stream = asked.stream();
    stream.send(lines.map((line) => `${JSON.stringify(line)}\n`).join(''));
    if (!searchParams.has('follow')) stream.end();
    return true;
  };
}

function serveFacts(cluster: Cluster, { lease: name = '', facts }: Installation): void {
  if (facts === undefined) return;
  const lock = { kind: 'Lease', namespace: 'team', name } as const;
  const metadata = { name: shardNameOf(lock), namespace: 'lockwarden-system', resourceVersion: '1' };
  cluster.lists.set('/api/v1/namespaces/lockwarden-system/configmaps', [
    { metadata, data: { facts: `${encodeFactLine(lock, facts)}\n` } },
  ]);
}

function serveBinding(cluster: Cluster, { installedBy: version }: Installation): void {
  if (version === undefined) return;
  cluster.objects.set(objectPath(ownBindingLocation), {
    metadata: {
      annotations: { 'lockwarden.dev/install': JSON.stringify({ version }) },
      resourceVersion: '1',
    },
    subjects: [{ kind: 'ServiceAccount', name: 'lockwarden', namespace: 'lockwarden-system' }],
  });
}

function servePolicies(
  cluster: Cluster,
  { policies = {}, isEnforcing = false, metadata: more = {}, statuses = {} }: Installation,
): void {
  const labels = isEnforcing ? {} : { 'lockwarden.dev/enforcement': 'Audit' };
  cluster.objects.set('/api/v1/namespaces/lockwarden-system', { metadata: { labels, resourceVersion: '1' } });
  const namespaces = ['team', 'kube-system'].map((name) => ({
    metadata: { name, resourceVersion: '1', ...more[name] },
  }));
  cluster.lists.set('/api/v1/namespaces', [
    ...namespaces,
    { metadata: { name: 'lockwarden-system', labels, resourceVersion: '1' } },
  ]);
  const items = Object.entries(policies).map(([path, spec]) => {
    const [name, namespace] = path.split('/').toReversed();
    return {
      metadata: {
        name,
        namespace,
        generation: 1,
        resourceVersion: '1',
        creationTimestamp: time(60),
        ...more[path],
      },
      spec,
      status: statuses[path],
    };
  });
  const isLocal = ({ metadata }: (typeof items)[number]): boolean => metadata.namespace !== undefined;
  cluster.lists.set(
    `/apis/${apiVersion}/clusterlockpolicies`,
    items.filter((item) => !isLocal(item)),
  );
  for (const scope of ['', '/namespaces/team'])
    cluster.lists.set(`/apis/${apiVersion}${scope}/lockpolicies`, items.filter(isLocal));
}
