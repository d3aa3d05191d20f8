/** `lockwarden diagnose`: says why leaders lost their locks. Read-only. */
import { createReadStream } from 'node:fs';
import { createKubeClient } from '../../api-server/client.ts';
import { contextNamespace, loadKubeconfig } from '../../api-server/kubeconfig.ts';
import { namespaceOf } from '../../config.ts';
import { noEvidence, type Evidence } from '../../diagnosis/evidence.ts';
import { incidentsIn, type Incident } from '../../diagnosis/incident.ts';
import { LockwardenError, usageError } from '../../errors.ts';
import { lockAndPodEvents } from '../../history/audit-filters.ts';
import { readAuditLogs as readEvents, unusable } from '../../history/audit-log.ts';
import { caveatsOfInput, damagedEvents } from '../../history/caveats.ts';
import { IncidentAudit } from '../../history/incident-audit.ts';
import { nameOf, readLog } from '../../input/files.ts';
import { printData } from '../../print/data.ts';
import { takesColour } from '../../print/terminal.ts';
import { printable } from '../../print/text.ts';
import { counted, instant } from '../../print/words.ts';
import { processIo, type Io } from '../io.ts';
import { parseLock } from '../lock-name.ts';
import { auditSource } from '../shared/audit-logs.ts';
import { parseSince } from '../shared/review-io.ts';
import { ClusterEvidence } from '../../inspect/diagnose/cluster.ts';
import { readsCluster } from './sources.ts';
import { readLogInto } from '../../inspect/diagnose/logs.ts';
import { incidentParagraphs, summaryOf } from '../shared/incident-text.ts';

/** flags.ts describes each option. */
export interface DiagnoseOptions {
  readonly lock?: string;
  readonly namespace?: string;
  readonly allNamespaces: boolean;
  readonly since?: string;
  readonly log: readonly string[];
  readonly auditLog: readonly string[];
  readonly output: 'text' | 'json' | 'yaml';
  readonly kubeconfig?: string;
  readonly context?: string;
  readonly lockwardenNamespace: string;
}

/** The locks that are asked about. Null matches all. */
type Scope = Readonly<Record<'kind' | 'namespace' | 'name', string | null>>;

/** The sources that were read. */
interface Reading {
  readonly scope: Scope;
  readonly sinceMs: number | null;
  readonly caveats: readonly string[];
}

/** LIMIT: last night, whenever one asks. */
const usualSinceMs = 86_400_000;

/** @throws LockwardenError if no file can be used; KubeError if no kind of lock can be listed */
export async function diagnose(options: DiagnoseOptions, io: Io = processIo()): Promise<number> {
  const [asked, agoMs] = [scopeOf(options), parseSince(options.since)];
  const evidence = noEvidence();
  const ofFiles = await readFiles(options, evidence, io);
  const {
    scope,
    sinceMs,
    caveats: ofCluster,
  } = readsCluster(options)
    ? await readCluster(options, asked, evidence, io)
    : { scope: asked, sinceMs: agoMs && io.clock.wallMs() - agoMs, caveats: [] };
  const caveats = [...ofFiles, ...ofCluster];
  const incidents = incidentsIn(evidence).filter(
    (each) => isIn(scope, each.lock) && isSince(each, sinceMs ?? 0),
  );
  if (options.output !== 'text') {
    const since = sinceMs === null ? null : instant(sinceMs);
    io.stdout.write(printData({ since, incidents, limits: caveats }, options.output));
    return 0;
  }
  const where = scope.namespace === null ? '' : ` in ${scope.namespace}`;
  const when = sinceMs === null ? '' : ` since ${instant(sinceMs)}`;
  const paragraphs = [
    `${summaryOf(incidents)}${where}${when}.${incidents.length === 0 ? '' : ' Times are UTC.'}`,
    ...incidentParagraphs(incidents, takesColour(io.stdout, io.env)),
    ...(caveats.length === 0
      ? []
      : [['Not known:', ...caveats.map((each) => `  ${printable(each)}`)].join('\n')]),
  ];
  io.stdout.write(`${paragraphs.join('\n\n')}\n`);
  return 0;
}

function scopeOf({ lock, namespace, allNamespaces }: DiagnoseOptions): Scope {
  if (allNamespaces && namespace !== undefined) throw usageError('give -n or -A, not both');
  const named =
    lock?.includes('/') === true ? parseLock(lock) : { kind: null, namespace: null, name: lock ?? null };
  if (named.namespace !== null && namespace !== undefined && named.namespace !== namespace)
    throw usageError(`\`${lock ?? ''}\` is not in namespace \`${namespace}\`: leave out -n`);
  const chosen = named.namespace ?? namespace;
  const kind = named.kind?.toLowerCase() ?? null;
  return { kind, namespace: chosen === undefined ? null : namespaceOf(chosen), name: named.name };
}

function isIn({ kind, namespace, name }: Scope, lock: string): boolean {
  const parts = lock.split('/');
  return [kind, namespace, name].every((wanted, index) => wanted === null || wanted === parts[index]);
}

/** An old lock that has run out was usually left by a program that is gone. It still matters only if that program runs. */
function isSince({ time, ledAgain, ongoing, cause }: Incident, sinceMs: number): boolean {
  return Date.parse(ledAgain ?? time) >= sinceMs || (ongoing && cause === 'NoCandidate');
}

async function readCluster(
  options: DiagnoseOptions,
  asked: Scope,
  evidence: Evidence,
  io: Io,
): Promise<Reading> {
  const config = loadKubeconfig({ file: options.kubeconfig, context: options.context });
  const namespace = asked.namespace ?? (options.allNamespaces ? null : namespaceOf(contextNamespace(config)));
  const scope = { ...asked, namespace };
  const sinceAgoMs = parseSince(options.since) ?? usualSinceMs;
  const client = createKubeClient(config);
  const ownNamespace = namespaceOf(options.lockwardenNamespace);
  const isWanted = (lock: string): boolean => isIn(scope, lock);
  const cluster = new ClusterEvidence(
    { client, clock: io.clock, namespace, ownNamespace, isWanted, sinceAgoMs },
    evidence,
  );
  await cluster.read().finally(() => client.close());
  const absent =
    cluster.holders.size === 0
      ? ['there is no such lock in the cluster now: check the name, and -n or -A']
      : [];
  return { scope, sinceMs: cluster.nowMs - sinceAgoMs, caveats: [...absent, ...cluster.caveats] };
}

/** Resolves to the caveats. */
async function readFiles(options: DiagnoseOptions, evidence: Evidence, io: Io): Promise<readonly string[]> {
  const { log, auditLog } = options;
  if ([...log, ...auditLog].filter((file) => file === '-').length > 1) throw usageError('give `-` once only');
  const caveats: string[] = [];
  let usable = auditLog.length;
  for (const file of log) {
    const chunks = readLog(file, file === '-' ? io.stdin() : createReadStream(file));
    const { own, election, undated } = await readLogInto(evidence, chunks, {
      pod: null,
      nowMs: io.clock.wallMs(),
    });
    const name = `\`${nameOf(file)}\``;
    if (own + election > undated) usable += 1;
    if (own + election === 0)
      caveats.push(
        `${name} has no line of lockwarden or about an election; for an audit log, use --audit-log`,
      );
    if (undated > 0)
      caveats.push(
        `${name} has ${counted(undated, 'line')} without a time: save it with \`kubectl logs --timestamps\``,
      );
  }
  if (usable === 0 && !readsCluster(options)) throw new LockwardenError('StorageFailed', caveats.join('; '));
  return auditLog.length === 0 ? caveats : [...caveats, ...(await readAuditLogs(options, evidence, io))];
}

async function readAuditLogs(
  options: DiagnoseOptions,
  evidence: Evidence,
  io: Io,
): Promise<readonly string[]> {
  const audit = new IncidentAudit(namespaceOf(options.lockwardenNamespace));
  let hasEvents = false as boolean;
  const counts = await readEvents(auditSource(options.auditLog, io), lockAndPodEvents, (event) => {
    hasEvents = true;
    audit.read(event);
  });
  if (!hasEvents && counts.damaged.count > 0) throw unusable(options.auditLog, damagedEvents(counts));
  const { losses, facts } = audit.evidence(counts.span?.toMs);
  for (const loss of losses) evidence.losses.push(loss);
  for (const fact of facts) evidence.facts.push(fact);
  const scope = scopeOf(options);
  return [...caveatsOfInput(counts), ...audit.caveatsFor((lock) => isIn(scope, lock))];
}
