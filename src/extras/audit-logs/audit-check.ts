/**
 * Gives the fields of an audit event their expected types. It never throws, because a log may contain anything. audit-repair.ts decides
 * whether the event is usable.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/master/pkg/apis/audit/v1/types.go
 */
import { requesterExtraKeys, type LockAdmissionRequest } from '../../core/locks/write.ts';
import {
  asText,
  asStringList,
  fieldsOf,
  isObject,
  type JsonObject,
  type Unchecked,
} from '../../general/json.ts';
import type { LockObjectFields } from '../../core/locks/fields.ts';

type User = LockAdmissionRequest['userInfo'];

/** The fields that decide whether a command needs the event. */
export interface AuditRequest {
  readonly verb: string;
  readonly user: User;
  readonly objectRef: Readonly<
    Record<'apiGroup' | 'resource' | 'subresource' | 'namespace' | 'name', string>
  >;
  /** The HTTP status of the response. The code is null at a stage before the response, such as RequestReceived. */
  readonly responseStatus: { readonly code: number | null; readonly message: string };
}

/** An audit event whose fields have been validated. A string field that is missing or has the wrong type is empty. */
export interface AuditEvent extends AuditRequest {
  readonly level: string;
  readonly auditID: string;
  readonly stage: string;
  readonly requestURI: string;
  readonly impersonatedUser: User | null;
  readonly sourceIPs: readonly string[];
  readonly userAgent: string;
  readonly requestObject: AuditBody | null;
  readonly responseObject: AuditBody | null;
  readonly requestReceivedTimestamp: string;
  readonly stageTimestamp: string;
  readonly annotations: JsonObject;
}

/**
 * The body of a request or response: any object, a list, a patch, DeleteOptions, an Eviction or a Status. `readLock` validates locks later.
 */
export type AuditBody = Unchecked<
  LockObjectFields &
    Record<'items' | 'dryRun' | 'message', unknown> & { readonly deleteOptions: { readonly dryRun: unknown } }
>;

export type RawAuditEvent = Unchecked<AuditEvent & Record<'kind' | 'apiVersion', string>>;

export function checkAuditRequest({ verb, user, objectRef, responseStatus }: RawAuditEvent): AuditRequest {
  const code = responseStatus?.code;
  return {
    verb: asText(verb),
    user: checkedUser(user ?? {}),
    objectRef: {
      apiGroup: asText(objectRef?.apiGroup),
      resource: asText(objectRef?.resource),
      subresource: asText(objectRef?.subresource),
      namespace: asText(objectRef?.namespace),
      name: asText(objectRef?.name),
    },
    responseStatus: {
      code: typeof code === 'number' ? code : null,
      message: asText(responseStatus?.message),
    },
  };
}

export function checkAuditEvent(event: RawAuditEvent, request = checkAuditRequest(event)): AuditEvent {
  const { impersonatedUser, requestObject, responseObject } = event;
  return {
    level: asText(event.level),
    auditID: asText(event.auditID),
    stage: asText(event.stage),
    requestURI: asText(event.requestURI),
    verb: request.verb,
    user: request.user,
    impersonatedUser: isObject(impersonatedUser) ? checkedUser(impersonatedUser) : null,
    sourceIPs: asStringList(event.sourceIPs),
    userAgent: asText(event.userAgent),
    objectRef: request.objectRef,
    responseStatus: request.responseStatus,
    requestObject: isObject(requestObject) ? requestObject : null,
    responseObject: isObject(responseObject) ? responseObject : null,
    requestReceivedTimestamp: asText(event.requestReceivedTimestamp),
    stageTimestamp: asText(event.stageTimestamp),
    annotations: fieldsOf(event.annotations),
  };
}

function checkedUser({ username, groups, extra }: Unchecked<User>): User {
  const given = fieldsOf(extra);
  const lists: Record<string, readonly string[]> = {};
  for (const key of requesterExtraKeys) if (key in given) lists[key] = asStringList(given[key]);
  return { username: asText(username), groups: asStringList(groups), extra: lists };
}
