/** Validating admission: first the stored admission policies, then the stored webhooks. Their CEL expressions are really evaluated. */
import { labelsOf } from '../../../src/kube-client/resource.ts';
import type { AdmissionReviewResponse } from '../../../src/webhook/judge/response.ts';
import { jsonValueAt, listAt, objectAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import { selectorMatches } from '../../../src/policy/selector.ts';
import type { Admitted, Attempt } from './api-server.ts';
import type { Cache } from './cache.ts';
import { forCel, meetsConditions, rejectionBy } from './cel.ts';
import { describe, failure, type Answer } from './status.ts';

/** The response of a webhook, or why the call failed, in Go's words. */
export type CallResult = AdmissionReviewResponse['response'] | string;

export type CallWebhook = (webhook: JsonObject, review: JsonObject) => Promise<CallResult>;

/** The objects that configure admission. An API server gets them by watches, so they may be late. */
export interface Configuration {
  readonly webhooks: readonly JsonObject[];
  readonly policies: readonly JsonObject[];
  readonly bindings: readonly JsonObject[];
}

export interface Verdict extends Admitted {
  /** One for each webhook that matched. */
  readonly calls: readonly CallResult[];
}

export function configurationIn(cache: Cache): Configuration {
  const webhooks = cache.list('ValidatingWebhookConfiguration').flatMap((each) => listAt(each, 'webhooks'));
  return {
    webhooks: webhooks.map((each) => objectAt(each)),
    policies: cache.list('ValidatingAdmissionPolicy'),
    bindings: cache.list('ValidatingAdmissionPolicyBinding'),
  };
}

export async function admit(
  attempt: Attempt,
  configuration: Configuration,
  { cache, call }: { readonly cache: Cache; readonly call: CallWebhook },
): Promise<Verdict> {
  const byPolicy = rejectionByPolicies(attempt, configuration, cache);
  if (byPolicy !== null) return { rejection: byPolicy, warnings: [], calls: [] };

  const { object, oldObject } = attempt;
  const { request, scope, isSelected, covers } = matcherOf(attempt, cache);
  const selected = configuration.webhooks.filter((each) => covers(each, 'rules') && isSelected(each));
  const webhooks = selected.filter((each) => meetsConditions(each, scope()));
  // The calls are made at once, and the writer gets the rejection that comes first.
  const rejections: (Answer | null)[] = [];
  const calls = await Promise.all(
    webhooks.map(async (each) => {
      const result = await call(each, { ...request, object, oldObject });
      rejections.push(rejectionOf(each, result));
      return result;
    }),
  );
  const rejection = rejections.find((each) => each !== null);
  const warnings = calls.flatMap((each) => (typeof each === 'string' ? [] : (each.warnings ?? [])));
  return { rejection: rejection ?? null, warnings, calls };
}

/** The first rejection of an admission policy. `instead` replaces the stored parameter of the same name. */
export function rejectionByPolicies(
  attempt: Attempt,
  configuration: Configuration,
  cache: Cache,
  instead?: JsonObject,
): Answer | null {
  const { scope, isSelected, covers } = matcherOf(attempt, cache);
  const matches = (match: unknown): boolean =>
    (listAt(match, 'resourceRules').length === 0 || covers(match, 'resourceRules')) &&
    !covers(match, 'excludeResourceRules') &&
    isSelected(match);
  for (const binding of configuration.bindings) {
    const name = textAt(binding, 'spec', 'policyName');
    const policy = configuration.policies.find((each) => textAt(each, 'metadata', 'name') === name);
    if (policy === undefined || !listAt(binding, 'spec', 'validationActions').includes('Deny')) continue;
    if (
      !matches(jsonValueAt(policy, 'spec', 'matchConstraints')) ||
      !matches(jsonValueAt(binding, 'spec', 'matchResources'))
    )
      continue;
    const isReplaced =
      instead !== undefined &&
      jsonValueAt(binding, 'spec', 'paramRef', 'name') === jsonValueAt(instead, 'metadata', 'name');
    const params = isReplaced ? instead : paramsOf(policy, binding, cache);
    const message = params === undefined ? null : rejectionBy(policy, { ...scope(), params: forCel(params) });
    if (message === null) continue;
    const by = `ValidatingAdmissionPolicy '${name}' with binding '${textAt(binding, 'metadata', 'name')}'`;
    return failure(
      403,
      'Forbidden',
      `${describe(attempt.resource, attempt.name)} is forbidden: ${by} denied request: ${message}`,
    );
  }
  return null;
}

/** What rules, selectors and expressions are matched with. */
function matcherOf(attempt: Attempt, cache: Cache) {
  const request = requestOf(attempt);
  const roleBindings = cache.list('RoleBinding').map((each) => textAt(each, 'metadata', 'name'));
  const labels = labelsOf(cache.get('Namespace', '', attempt.namespace));
  return {
    request,
    scope: (): JsonObject => ({
      request,
      object: forCel(attempt.object),
      oldObject: forCel(attempt.oldObject),
      roleBindings,
    }),
    isSelected: (owner: unknown): boolean =>
      attempt.namespace === '' || selectorMatches(objectAt(owner, 'namespaceSelector'), labels),
    covers: (owner: unknown, key: string): boolean =>
      listAt(owner, key).some((rule) => isRuleFor(rule, attempt, request)),
  };
}

function requestOf({
  resource,
  subresource,
  namespace,
  name,
  object,
  oldObject,
  caller,
  dryRun,
  fieldManager,
}: Attempt): JsonObject {
  const { group, version, kind, plural } = resource;
  const verb = oldObject === null ? 'Create' : object === null ? 'Delete' : 'Update';
  return {
    kind: { group, version, kind },
    resource: { group, version, resource: plural },
    ...(subresource !== '' && { subResource: subresource }),
    name,
    ...(namespace !== '' && { namespace }),
    operation: verb.toUpperCase(),
    userInfo: caller.userInfo,
    dryRun,
    options: {
      apiVersion: 'meta.k8s.io/v1',
      kind: `${verb}Options`,
      ...(fieldManager !== undefined && { fieldManager }),
    },
  };
}

function isRuleFor(rule: unknown, { resource, subresource, name }: Attempt, request: JsonObject): boolean {
  const has = (key: string, ...values: readonly unknown[]): boolean =>
    listAt(rule, key).some((each) => values.includes(each));
  const { plural } = resource;
  const names = subresource === '' ? [plural, '*'] : [`${plural}/${subresource}`, `${plural}/*`];
  return (
    has('apiGroups', resource.group, '*') &&
    has('resources', '*/*', ...names) &&
    has('operations', request['operation'], '*') &&
    (listAt(rule, 'resourceNames').length === 0 || has('resourceNames', name))
  );
}

/** Undefined if the binding names a parameter that does not exist. lockwarden's bindings then allow the write. */
function paramsOf(policy: JsonObject, binding: JsonObject, cache: Cache): JsonObject | null | undefined {
  const ref = objectAt(binding, 'spec', 'paramRef');
  const kind = textAt(policy, 'spec', 'paramKind', 'kind');
  if (kind === '' || textAt(ref, 'name') === '') return null;
  return cache.get(kind, textAt(ref, 'namespace'), textAt(ref, 'name')) ?? undefined;
}

function rejectionOf(webhook: JsonObject, result: CallResult): Answer | null {
  const name = textAt(webhook, 'name');
  if (typeof result === 'string') {
    const message = `Internal error occurred: failed calling webhook "${name}": failed to call webhook: ${result}`;
    return webhook['failurePolicy'] === 'Ignore' ? null : failure(500, 'InternalError', message);
  }
  if (result.allowed) return null;
  const message = `admission webhook "${name}" denied the request: ${textAt(result, 'status', 'message')}`;
  return failure(result.status?.code ?? 400, textAt(result, 'status', 'reason'), message);
}
