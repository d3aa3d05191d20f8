/**
 * Extracts a few fields from an audit log line as the API server writes it, at a tenth of the cost of parsing its JSON. Regular expressions
 * are safe here: Go writes fields in a fixed order and escapes quotes inside strings, so a value cannot imitate a key.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/apis/audit/v1/types.go (Event, ObjectReference)
 */
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';

/** The fields of a line that are enough to filter and sort its event. An absent field is empty. */
export interface AuditLineOutline extends AuditRequestFields {
  readonly level: string;
  readonly requestReceivedTimestamp: string;
  readonly stageTimestamp: string;
}

export interface AuditRequestFields {
  readonly verb: string;
  readonly username: string;
  readonly apiGroup: string;
  readonly resource: string;
  readonly subresource: string;
  /** The HTTP status. NaN at a stage before the response, such as RequestReceived. */
  readonly code: number;
}

const start =
  /\{"kind":"Event","apiVersion":"audit\.k8s\.io\/v1","level":"(Metadata|Request|RequestResponse)","auditID":"[^"]*","stage":"\w+","requestURI":"[^"]*","verb":"(\w+)","user":\{(?:"username":"([^"\\]*)"|\})/y;
const objectRef =
  /Ref":\{"resource":"([\w.-]+)"(?:,"namespace":"[^"]*")?(?:,"name":"[^"]*")?(?:,"uid":"[^"]*")?(?:,"apiGroup":"([\w.-]*)")?(?:,"apiVersion":"[^"]*")?(?:,"resourceVersion":"[^"]*")?(?:,"subresource":"([\w/.-]*)")?\},(?:"responseStatus":\{"metadata":\{\},(?:"status":"Success",)?"code":(\d+)\}|"requestReceivedTimestamp")/y;
const times =
  /ReceivedTimestamp":"([\d-]{10}T[\d:]{8}\.\d{6}Z)","stageTimestamp":"([\d-]{10}T[\d:]{8}\.\d{6}Z)"(?:\}$|,"annotations":\{)/y;
/** Finds a second event in a line. A crash can leave half an event before the next, and some exports join events. */
const anotherEvent = /auditID\\*"/g;

/**
 * Extracts the outline of a line. Null unless the line is exactly one whole event about an object, without a status message. The caller
 * must parse all other lines.
 */
export function scanAuditLine(line: string): AuditLineOutline | null {
  const head = matchAt(start, line, 0);
  if (head === null || hasAnotherEvent(line, start.lastIndex)) return null;
  // Not `"objectRef":{`, because a search is fastest if it begins with a rare character.
  const target = matchAt(objectRef, line, line.indexOf('Ref":{'));
  const tail = matchAt(times, line, line.lastIndexOf('ReceivedTimestamp":"'));
  if (target === null || tail === null) return null;
  const isEnded = times.lastIndex === line.length || line.endsWith('}}');
  if (!isEnded || line.includes('/truncated"', times.lastIndex)) return null;
  const [, level = '', verb = '', username = ''] = head;
  const [, resource = '', apiGroup = '', subresource = '', code] = target;
  const [, requestReceivedTimestamp = '', stageTimestamp = ''] = tail;
  if (parseTimestampMs(stageTimestamp) === null) return null;
  return {
    level,
    verb,
    username,
    apiGroup,
    resource,
    subresource,
    code: Number(code),
    requestReceivedTimestamp,
    stageTimestamp,
  };
}

function hasAnotherEvent(line: string, from: number): boolean {
  return line.includes('ID', from) && matchAt(anotherEvent, line, from) !== null;
}

function matchAt(pattern: RegExp, text: string, index: number): RegExpExecArray | null {
  pattern.lastIndex = index;
  return index === -1 ? null : pattern.exec(text);
}
