/** Compares the permissions of roles with the requests in the API server's audit log. */
import { readFile } from 'node:fs/promises';

import { listAt, objectAt, textAt, type JsonObject } from '../../../src/general/json.ts';

/** One permission: a verb on a resource. */
export interface Grant {
  /** Role or ClusterRole. */
  readonly role: string;
  readonly group: string;
  /** With the subresource, as RBAC has it: `lockpolicies/status`. */
  readonly resource: string;
  readonly verb: string;
  /** The only object that it applies to; null: all. */
  readonly name: string | null;
  /** The only namespace that it applies to; null: the whole cluster. */
  readonly namespace: string | null;
}

/** A request that was made. */
export interface Use extends Omit<Grant, 'role'> {
  /** HTTP status. */
  readonly code: number;
  readonly message: string;
  readonly uri: string;
}

/** Audit policy that records every request of one user, when it begins to be answered and when it ends. */
export const auditPolicyFor = (user: string): string => `apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
  - level: Metadata
    users: ['${user}']
  - level: None
`;

/** What a Role or a ClusterRole grants, one by one. */
export function grantsOf(role: JsonObject): readonly Grant[] {
  const texts = (rule: unknown, key: string): readonly string[] => listAt(rule, key).map(String);
  const namespace = textAt(objectAt(role, 'metadata'), 'namespace') || null;
  return listAt(role, 'rules').flatMap((rule) => {
    const names = texts(rule, 'resourceNames');
    return texts(rule, 'apiGroups').flatMap((group) =>
      texts(rule, 'resources').flatMap((resource) =>
        texts(rule, 'verbs').flatMap((verb) =>
          (names.length === 0 ? [null] : names).map((name) => ({
            role: textAt(role, 'kind'),
            group,
            resource,
            verb,
            name,
            namespace,
          })),
        ),
      ),
    );
  });
}

/** The resource requests in an audit log. Other requests, such as `/version`, need no permission. */
export async function usesIn(auditLog: string): Promise<readonly Use[]> {
  const text = await readFile(auditLog, 'utf8');
  // NB: the last line may be incomplete.
  const lines = text.slice(0, text.lastIndexOf('\n') + 1).split('\n');
  return lines.filter((line) => line !== '').flatMap((line) => useOf(JSON.parse(line) as JsonObject));
}

function useOf(event: JsonObject): readonly Use[] {
  const object = objectAt(event, 'objectRef');
  const resource = textAt(object, 'resource');
  const subresource = textAt(object, 'subresource');
  if (resource === '') return [];
  return [
    {
      group: textAt(object, 'apiGroup'),
      resource: subresource === '' ? resource : `${resource}/${subresource}`,
      verb: textAt(event, 'verb'),
      name: textAt(object, 'name') || null,
      namespace: textAt(object, 'namespace') || null,
      code: Number(objectAt(event, 'responseStatus')['code']),
      message: textAt(event, 'responseStatus', 'message'),
      uri: textAt(event, 'requestURI'),
    },
  ];
}

/** Whether RBAC allows `use` because of `grant`. */
function permits(grant: Grant, use: Use): boolean {
  return (
    grant.group === use.group &&
    grant.resource === use.resource &&
    grant.verb === use.verb &&
    (grant.name === null || grant.name === use.name) &&
    (grant.namespace === null || grant.namespace === use.namespace)
  );
}

/**
 * Grants that no request needed. A request that a Role allows counts only for the Role, so that it does not justify a
 * cluster-wide grant.
 */
export function unused(grants: readonly Grant[], uses: readonly Use[]): readonly string[] {
  const local = grants.filter(({ namespace }) => namespace !== null);
  return grants
    .filter((grant) => {
      const made = uses.filter((use) => use.code < 300 && permits(grant, use));
      return grant.namespace === null
        ? made.every((use) => local.some((each) => permits(each, use)))
        : made.length === 0;
    })
    .map(describeGrant);
}

function describeGrant({ role, verb, group, resource, name }: Grant): string {
  return `${role}: ${verb} ${resource}${group === '' ? '' : `.${group}`}${name === null ? '' : ` ${name}`}`;
}
