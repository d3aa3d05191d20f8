/** Recognises audit events in the forms in which they are exported, and converts them to `audit.k8s.io/v1`. Never throws. */
import { csvCellsOf } from '../../text/input/csv.ts';
import { parseNumberOrNumericText } from '../../text/input/spellings.ts';
import {
  asList,
  asText,
  fieldsOf,
  isObject,
  stringFieldsOf,
  type JsonObject,
  type Unchecked,
} from '../../core/locks/json.ts';
import { isAuditEvent } from './audit-event.ts';
import type { AuditRequestOrResponseBody, AuditEvent, UnvalidatedAuditEvent } from './audit-check.ts';

/** The events that a record holds: one, or the rows of a table. Null if it is something else. */
export function auditEventsFromExportedJson(value: JsonObject): readonly UnvalidatedAuditEvent[] | null {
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

/** SOURCE: https://learn.microsoft.com/azure/azure-monitor/reference/tables/aksaudit */
const fieldsByColumn: ReadonlyMap<string, keyof AuditEvent> = new Map([
  ...fields.map((field) => [field.toLowerCase(), field] as const),
  ['requestreceivedtime', 'requestReceivedTimestamp'],
  ['stagereceivedtime', 'stageTimestamp'],
]);

/** The Azure portal adds the time zone to the name of a column: `StageReceivedTime [UTC]`. */
function fieldOf(column: string): keyof AuditEvent | undefined {
  return fieldsByColumn.get((column.split(' [')[0] ?? '').replaceAll(/[\s_]/g, '').toLowerCase());
}

function namesEvents(columns: readonly string[]): boolean {
  const found = columns.map(fieldOf);
  return found.includes('auditID') && found.includes('stage');
}

/** A row of a table, such as Azure's AKSAudit. */
function fromRow(row: UnvalidatedAuditEvent): UnvalidatedAuditEvent | null {
  if (row.kind !== undefined || !namesEvents(Object.keys(row))) return null;
  const cells = Object.entries(row).map(([column, cell]) => [fieldOf(column) ?? column, cell] as const);
  return Object.fromEntries(cells);
}

function rowOf(columns: readonly string[], cells: readonly unknown[]): UnvalidatedAuditEvent {
  return Object.fromEntries(columns.map((column, index) => [fieldOf(column) ?? column, cells[index]]));
}

/** SOURCE: https://learn.microsoft.com/azure/azure-monitor/logs/api/response-format */
function fromTable(
  table: Unchecked<Record<'columns' | 'rows', unknown>>,
): readonly UnvalidatedAuditEvent[] | null {
  const columns = asList(table.columns).map((column) => stringFieldsOf(column, ['name']).name);
  if (!namesEvents(columns)) return null;
  return asList(table.rows).map((cells) => rowOf(columns, asList(cells)));
}

/** Reads the lines that follow the header of a CSV file. Null for a line with another number of cells. */
export type CsvAuditRowParser = (line: string) => UnvalidatedAuditEvent | null;

/** A reader for the rows of a CSV file. Null unless the line is the header of a table of audit events. */
export function csvAuditRowParserForHeader(header: string): CsvAuditRowParser | null {
  if (!/audit.?id/i.test(header)) return null;
  const separator = [',', ';', '\t'].find((each) => namesEvents(csvCellsOf(header, each)));
  if (separator === undefined) return null;
  const columns = csvCellsOf(header, separator);
  return (line) => {
    const cells = csvCellsOf(line, separator);
    return cells.length === columns.length && line !== header ? rowOf(columns, cells) : null;
  };
}

/** Marks the events that were converted from Cloud Logging. */
export const cloudLoggingApiVersionMarker = 'google.cloud.audit';

/** SOURCE: https://github.com/googleapis/googleapis/blob/master/google/rpc/code.proto */
const statusByGrpcCode = [
  200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401,
];

/** `coordination.k8s.io/v1/namespaces/team/leases/orders`; the core group is called `core`. */
const googleResource = /^([^/]+)\/[^/]+\/(?:namespaces\/([^/]+)\/)?([^/]+)(?:\/([^/]+))?(?:\/([^/]+))?/;

/** An entry of Cloud Logging. SOURCE: https://cloud.google.com/kubernetes-engine/docs/how-to/audit-logging */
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
    readonly request: AuditRequestOrResponseBody;
    readonly response: AuditRequestOrResponseBody;
  };
}

function fromGoogle(entry: Unchecked<GoogleEntry>): UnvalidatedAuditEvent | null {
  const payload = entry.protoPayload;
  if (payload?.serviceName !== 'k8s.io') return null;
  const [, group, namespace, resource, name, subresource] =
    googleResource.exec(asText(payload.resourceName)) ?? [];
  const verb = asText(payload.methodName).split('.').at(-1);
  const status = statusByGrpcCode[parseNumberOrNumericText(payload.status?.code) ?? 0] ?? 500;
  const isUnfinished = entry.operation?.first === true && entry.operation.last !== true;
  return {
    apiVersion: cloudLoggingApiVersionMarker,
    auditID: asText(entry.operation?.id) || asText(entry.insertId),
    stage: isUnfinished ? 'ResponseStarted' : 'ResponseComplete',
    verb,
    user: { username: asText(payload.authenticationInfo?.principalEmail) },
    sourceIPs: [asText(payload.requestMetadata?.callerIp)],
    // An entry has no URI, and marks a dry run with a label.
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

/** The short format of this project's client recordings. */
type Recording = Pick<AuditEvent, 'objectRef'> &
  Record<'at' | 'done' | 'uri' | 'code', unknown> &
  Record<'request' | 'response', AuditRequestOrResponseBody>;

function fromRecording(value: Unchecked<Recording>): UnvalidatedAuditEvent | null {
  const { objectRef, uri, code, request, response, ...rest } = value;
  const [arrived, done] = [asText(value.at), asText(value.done)];
  if ('kind' in value || arrived === '' || done === '' || !isObject(objectRef)) return null;
  return {
    ...rest,
    level: 'RequestResponse',
    stage: 'ResponseComplete',
    // Recordings have no request ID. No two requests for one object arrive in the same microsecond.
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
