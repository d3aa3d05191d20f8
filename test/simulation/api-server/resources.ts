/** The resources that the model serves, their paths, and selectors. */
import { labelsOf } from '../../../src/kube-client/resource.ts';
import { textAt, type JsonObject } from '../../../src/general/json.ts';

export interface Resource {
  readonly group: string;
  readonly version: string;
  readonly apiVersion: string;
  readonly kind: string;
  readonly plural: string;
  readonly isNamespaced: boolean;
}

function served(apiVersion: string, isNamespaced: boolean, ...kinds: readonly string[]): Resource[] {
  const [version = '', group = ''] = apiVersion.split('/').reverse();
  return kinds.map((kind) => {
    const plural = `${kind.toLowerCase().replace(/s$/, '').replace(/y$/, 'ie')}s`;
    return { group, version, apiVersion, kind, plural, isNamespaced };
  });
}

export const resources: readonly Resource[] = [
  ...served('v1', false, 'Namespace', 'Node'),
  ...served('v1', true, 'ConfigMap', 'Endpoints', 'Secret', 'Pod', 'ServiceAccount'),
  ...served('coordination.k8s.io/v1', true, 'Lease'),
  ...served('events.k8s.io/v1', true, 'Event'),
  ...served('admissionregistration.k8s.io/v1', false, 'ValidatingWebhookConfiguration'),
  ...served('admissionregistration.k8s.io/v1', false, 'ValidatingAdmissionPolicy'),
  ...served('admissionregistration.k8s.io/v1', false, 'ValidatingAdmissionPolicyBinding'),
  ...served('rbac.authorization.k8s.io/v1', true, 'Role', 'RoleBinding'),
  ...served('rbac.authorization.k8s.io/v1', false, 'ClusterRole', 'ClusterRoleBinding'),
  ...served('lockwarden.dev/v1alpha1', true, 'LockPolicy', 'LockFence'),
  ...served('lockwarden.dev/v1alpha1', false, 'ClusterLockPolicy'),
];

export function resourceOf(kind: string): Resource {
  const resource = resources.find((each) => each.kind === kind);
  if (resource === undefined) throw new Error(`the model does not serve the kind \`${kind}\``);
  return resource;
}

/** The target of a path. The parts that it leaves out are empty. */
export interface Target {
  readonly apiVersion: string;
  readonly namespace: string;
  readonly plural: string;
  readonly name: string;
  readonly subresource: string;
}

export function targetOf(path: string): Target {
  const [, root, ...parts] = path.split('/').map(decodeURIComponent);
  const apiVersion = parts.splice(0, root === 'api' ? 1 : 2).join('/');
  const namespace = parts[0] === 'namespaces' && parts.length > 2 ? parts.splice(0, 2)[1]! : '';
  const [plural = '', name = '', subresource = ''] = parts;
  return { apiVersion, namespace, plural, name, subresource };
}

export function collectionPath(kind: string, namespace = ''): string {
  const { group, apiVersion, plural } = resourceOf(kind);
  const scope = namespace === '' ? '' : `/namespaces/${namespace}`;
  return `/${group === '' ? 'api' : 'apis'}/${apiVersion}${scope}/${plural}`;
}

export type Query = Readonly<Record<string, string>>;

/** Supports `a=b`, `a!=b` and, for labels, `a`. */
export function selectorOf(namespace: string, query: Query): (object: JsonObject) => boolean {
  const { fieldSelector = '', labelSelector = '' } = query;
  const tests = [
    ...termsOf(fieldSelector, (object, field) => textAt(object, ...field.split('.'))),
    ...termsOf(labelSelector, (object, label) => labelsOf(object)[label]),
  ];
  return (object) =>
    (namespace === '' || textAt(object, 'metadata', 'namespace') === namespace) &&
    tests.every((test) => test(object));
}

function termsOf(selector: string, read: (object: JsonObject, key: string) => string | undefined) {
  return (selector === '' ? [] : selector.split(',')).map((term) => {
    const [, key, operator, value] = /^([-\w./]+)(?:(!?=)=?(.*))?$/.exec(term) ?? [];
    if (key === undefined) throw new Error(`the model does not know the selector \`${term}\``);
    return (object: JsonObject): boolean =>
      operator === undefined
        ? read(object, key) !== undefined
        : (read(object, key) === value) === (operator === '=');
  });
}
