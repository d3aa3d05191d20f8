/** What the readers of files, of pod logs and of the read API share. */
import type { KubeConfig } from '@kubernetes/client-node';
import { createKubeClient, type KubeClient } from '../../kube-client/client.ts';
import { withAdviceIfForbidden } from '../../kube-client/errors.ts';
import { contextNamespace } from '../../kube-client/login/kubeconfig.ts';
import { eventsAdvice } from '../../text/print/events-advice.ts';
import { listWithoutPaging } from '../../kube-client/list.ts';
import type { Pod } from '../../kube-client/objects.ts';
import { pods } from '../../kube-client/resources.ts';
import { parseNamespace } from '../../webhook/replica/config.ts';
import type { Clock } from '../../runtime/clock.ts';
import { usageError } from '../../runtime/errors.ts';
import { replicaSelector } from '../../webhook/replica/names.ts';
import { kubeconfigOf, type KubeconfigFlags } from '../cluster/reading/connect.ts';
import type { AskedPeriod } from './asked-period.ts';
import { repeatWindowMs } from './repeats.ts';

/** Where logs are read from. The flags of `lockwarden review` describe each field. */
export interface LogSourceOptions extends KubeconfigFlags {
  readonly namespace?: string | undefined;
  readonly period: AskedPeriod;
  /** False leaves out dry runs. */
  readonly dryRuns?: boolean;
  readonly files: readonly string[];

  readonly cluster: boolean;
  readonly lockwardenNamespace: string;

  readonly live?: boolean;
  readonly server?: string;
  readonly serverName?: string;
  readonly caFile?: string;
  readonly serviceAccount?: string;
  readonly tokenFile?: string;
  readonly readPort?: string;
}

export interface LogReaderIo {
  readonly clock: Clock;
  /** Waits for `ms`. This and `stdin` end early when `signal` aborts. */
  readonly sleep: (ms: number, signal?: AbortSignal) => Promise<unknown>;
  readonly stdin: (signal: AbortSignal) => AsyncIterable<Buffer>;
  readonly stdinIsTerminal: boolean;
  /** Warns that one log or replica is skipped while others are still read. The sentence may contain untrusted text. */
  readonly onCaveat: (sentence: string) => void;
}

/** The time from which replicas are asked for records, in RFC 3339. It is early enough to show which repeats are still due. Null means all. */
export function readingStartOf({ fromMs, nowMs }: AskedPeriod): string | null {
  return fromMs === null ? null : new Date(Math.min(fromMs, nowMs - repeatWindowMs)).toISOString();
}

/** Throws a usage error if more than one of files, `--cluster` and `--live` is given. */
export function requireOneSource({ live, cluster, files }: LogSourceOptions): void {
  if (live && (cluster || files.length > 0))
    throw usageError(`--live reads no logs: give neither files nor --cluster${firstFileNote(files)}`);
  if (cluster && files.length > 0)
    throw usageError(`give files or --cluster, not both${firstFileNote(files)}`);
}

/** Names the first file for an error message. The user may have meant no file, as with the time after a date that lacks quotes. */
export function firstFileNote([file]: readonly string[]): string {
  return file === undefined ? '' : ` (\`${file}\` counts as a file)`;
}

/** One reading of logs. It connects on first use, because files need no kubeconfig, nor does `--server` with a CA and a token. */
export class LogSession {
  readonly options: LogSourceOptions;
  readonly io: LogReaderIo;
  #config?: KubeConfig;
  #client?: KubeClient;

  constructor(options: LogSourceOptions, io: LogReaderIo) {
    requireOneSource(options);
    this.options = options;
    this.io = io;
  }

  get config(): KubeConfig {
    return (this.#config ??= kubeconfigOf(this.options));
  }

  get client(): KubeClient {
    return (this.#client ??= createKubeClient(this.config));
  }

  async replicaPods(signal: AbortSignal): Promise<readonly Pod[]> {
    const namespace = parseNamespace(this.options.lockwardenNamespace);
    const replicas = { ...pods, namespace, labelSelector: replicaSelector };
    return listWithoutPaging(this.client, replicas, { signal }).catch((error: unknown) => {
      throw this.withEventsAdvice(error);
    });
  }

  /** Adds to an RBAC denial where a team sees its rejections without that permission. Other errors are returned as they are. */
  withEventsAdvice(error: unknown, alternative = ''): unknown {
    const ofContext = contextNamespace(this.config);
    const team = this.options.namespace ?? (ofContext === 'default' ? 'TEAM' : ofContext);
    return withAdviceIfForbidden(error, `${alternative}. Without that, ${eventsAdvice(team)}`);
  }

  close(): void {
    this.#client?.close();
  }
}

export interface ReplicaRef {
  /** The uid of its pod, or the address in `--server`. */
  readonly id: string;
  readonly name: string;
  readonly isRunning: boolean;
}

/** A way to find the replicas and read their records: pod logs, or the read API. */
export interface ReplicaSource<Replica extends ReplicaRef = ReplicaRef> {
  /** The error message if `find` finds none. */
  readonly noReplicas: string;
  /** After this many failed connections in a row, a replica is given up until `find` lists it again. */
  readonly attemptsMax: number;
  find(signal: AbortSignal): Promise<readonly Replica[]>;
  /** Reads the records that the replicas have now. Fails only if none of them can be read. */
  read(replicas: readonly Replica[], signal: AbortSignal): Promise<void>;
  /** Passes on the summary's violations as totals, for a reader that follows the replicas, and so misses those that are gone. */
  readSummary(signal: AbortSignal): Promise<void>;
  /** Follows one replica until the connection ends. Calls `onProgress` whenever the connection is seen to work. */
  follow(replica: Replica, signal: AbortSignal, onProgress: () => void): Promise<'ended' | 'deleted'>;
  isTransient(error: unknown): boolean;
}

/** Whether the records come from the kubeconfig's cluster, and not from files or `--server`. */
export function readsCluster({ cluster, live = false, server }: LogSourceOptions): boolean {
  return cluster || (live && server === undefined);
}
