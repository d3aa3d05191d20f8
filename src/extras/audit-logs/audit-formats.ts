/** Converts audit events from the export formats of cloud providers and log tools to `audit.k8s.io/v1`. It never throws. */
import { csvCellsOf } from '../../text/input/csv.ts';
import { parseLooseNumber } from '../../text/input/spellings.ts';
import {
  asList,
  asText,
  fieldsOf,
  isObject,
  stringFieldsOf,
  type JsonObject,
  type Unchecked,
} from '../../general/json.ts';
import { isAuditEvent } from './audit-event.ts';
import type { AuditBody, AuditEvent, RawAuditEvent } from './audit-check.ts';

/** Converts a single event, or the rows of a query result. Null if the value is neither. */
export function exportedEventsOf(value: JsonObject): readonly RawAuditEvent[] | null {
  if (isAuditEvent(value)) return [value];
  const event = fromRow(value) ?? fromGoogle(value) ?? fromRecording(value);
  return event === null ? fromTable(value) : [event];
}

const fields: readonly (keyof AuditEvent)[] = [
  'level',
  'auditID',
  'stage',
  'requestURI',
  'verb',
  'user',
  'impersonatedUser',
  'userAgent',
  'objectRef',
  'responseStatus',
  'requestObject',
  'responseObject',
  'requestReceivedTimestamp',
  'stageTimestamp',
  'annotations',
];

/**
 * The columns of exported tables, in lower case.
 * SOURCE: https://learn.microsoft.com/azure/azure-monitor/reference/tables/aksaudit
 */
const fieldsByColumn: ReadonlyMap<string, keyof AuditEvent> = new Map([
  ...fields.map((field) => [field.toLowerCase(), field] as const),
  ['requestreceivedtime', 'requestReceivedTimestamp'],
  ['stagereceivedtime', 'stageTimestamp'],
]);

/** The field of an event that a column holds. The Azure portal adds a time zone to the name: `StageReceivedTime [UTC]`. */
function fieldOf(column: string): keyof AuditEvent | undefined {
  return fieldsByColumn.get((column.split(' [')[0] ?? '').replaceAll(/[\s_]/g, '').toLowerCase());
}

function areEventColumns(columns: readonly string[]): boolean {
  const found = columns.map(fieldOf);
  return found.includes('auditID') && found.includes('stage');
}

/** Converts a row of a table such as Azure's AKSAudit. */
function fromRow(row: RawAuditEvent): RawAuditEvent | null {
  if (row.kind !== undefined || !areEventColumns(Object.keys(row))) return null;
  return rowOf(Object.keys(row), Object.values(row));
}

function rowOf(columns: readonly string[], cells: readonly unknown[]): RawAuditEvent {
  return Object.fromEntries(columns.map((column, index) => [fieldOf(column) ?? column, cells[index]]));
}

/**
 * Converts a query result of Azure Monitor.
 * SOURCE: https://learn.microsoft.com/azure/azure-monitor/logs/api/response-format
 */
function fromTable(table: Unchecked<Record<'columns' | 'rows', unknown>>): readonly RawAuditEvent[] | null {
  const columns = asList(table.columns).map((column) => stringFieldsOf(column, ['name']).name);
  if (!areEventColumns(columns)) return null;
  return asList(table.rows).map((cells) => rowOf(columns, asList(cells)));
}

/** Parses a row of a CSV export. Returns null for the header itself, or a line with another number of cells. */
export type CsvRowParser = (line: string) => RawAuditEvent | null;

/** Builds a parser for the rows under a CSV header. Null if the line is not the header of a table of audit events. */
export function csvRowParser(header: string): CsvRowParser | null {
  if (!/audit.?id/i.test(header)) return null;
  const separator = [',', ';', '\t'].find((each) => areEventColumns(csvCellsOf(header, each)));
  if (separator === undefined) return null;
  const columns = csvCellsOf(header, separator);
  return (line) => {
    const cells = csvCellsOf(line, separator);
    return cells.length === columns.length && line !== header ? rowOf(columns, cells) : null;
  };
}

/** Marks events from Google Cloud Logging, so that reports can say what GKE's logs lack. */
export const gkeApiVersion = 'google.cloud.audit';

/**
 * The HTTP status for each gRPC code, because Google Cloud Logging records those instead.
 * SOURCE: https://github.com/googleapis/googleapis/blob/master/google/rpc/code.proto
 */
const statusByGrpcCode = [
  200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401,
];

/** Matches a name such as `coordination.k8s.io/v1/namespaces/team/leases/orders`. */
const googleResource = /^([^/]+)\/[^/]+\/(?:namespaces\/([^/]+)\/)?([^/]+)(?:\/([^/]+))?(?:\/([^/]+))?/;

/**
 * An entry of Google Cloud Logging about a request to the API server.
 * SOURCE: https://cloud.google.com/kubernetes-engine/docs/how-to/audit-logging
 */
interface GoogleEntry {
  readonly insertId: string;
  readonly timestamp: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly operation: { readonly id: string; readonly first: boolean; readonly last: boolean };
  readonly protoPayload: {
    readonly serviceName: string;
    readonly resourceName: string;
    readonly methodName: string;
    readonly status: { readonly code: number; readonly message: string };
    readonly authenticationInfo: { readonly principalEmail: string };
    readonly requestMetadata: { readonly callerIp: string; readonly callerSuppliedUserAgent: string };
    readonly request: AuditBody;
    readonly response: AuditBody;
  };
}

function fromGoogle(entry: Unchecked<GoogleEntry>): RawAuditEvent | null {
  const payload = entry.protoPayload;
  if (payload?.serviceName !== 'k8s.io') return null;
  const [, group, namespace, resource, name, subresource] =
    googleResource.exec(asText(payload.resourceName)) ?? [];
  const verb = asText(payload.methodName).split('.').at(-1);
  const status = statusByGrpcCode[parseLooseNumber(payload.status?.code) ?? 0] ?? 500;
  const isUnfinished = entry.operation?.first === true && entry.operation.last !== true;
  return {
    apiVersion: gkeApiVersion,
    auditID: asText(entry.operation?.id) || asText(entry.insertId),
    stage: isUnfinished ? 'ResponseStarted' : 'ResponseComplete',
    verb,
    user: { username: asText(payload.authenticationInfo?.principalEmail) },
    sourceIPs: [asText(payload.requestMetadata?.callerIp)],
    // Google has no request URI, and marks a dry run with a label.
    requestURI: asText(fieldsOf(entry.labels)['command.gke.io/dryRun']) === '' ? '' : '?dryRun=All',
    userAgent: asText(payload.requestMetadata?.callerSuppliedUserAgent),
    objectRef: { apiGroup: group === 'core' ? '' : group, namespace, resource, name, subresource },
    responseStatus: { code: status, message: asText(payload.status?.message) },
    requestObject: payload.request,
    responseObject: payload.response,
    requestReceivedTimestamp: entry.timestamp,
    annotations: entry.labels,
  };
}

/** One API request in the compact format of the test fixtures, which record the traffic of real leader-election clients. */
type Recording = Pick<AuditEvent, 'objectRef'> &
  Record<'at' | 'done' | 'uri' | 'code', unknown> &
  Record<'request' | 'response', AuditBody>;

function fromRecording(value: Unchecked<Recording>): RawAuditEvent | null {
  const { objectRef, uri, code, request, response, ...rest } = value;
  const arrived = asText(value.at);
  const done = asText(value.done);
  if ('kind' in value || arrived === '' || done === '' || !isObject(objectRef)) return null;
  return {
    ...rest,
    level: 'RequestResponse',
    stage: 'ResponseComplete',
    // Recordings have no audit ID. No two requests for one object arrive in the same microsecond.
    auditID: `${arrived} ${asText(objectRef.name)}`,
    objectRef,
    requestURI: uri,
    responseStatus: { code, message: asText(response?.message) },
    requestObject: request,
    responseObject: response,
    requestReceivedTimestamp: arrived,
    stageTimestamp: done,
  };
}
