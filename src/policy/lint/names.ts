/** Valid Kubernetes names, and an example of one for a pattern. */

/** The kind of name. Locks follow the rules for most objects; namespaces have stricter rules. */
export type LockOrNamespace = 'lock' | 'namespace';

/** SOURCE: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/ (DNS subdomain, DNS label) */
const forms: Readonly<Record<LockOrNamespace, { readonly form: RegExp; readonly lengthMax: number }>> = {
  lock: { form: /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/, lengthMax: 253 },
  namespace: { form: /^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/, lengthMax: 63 },
};

/** Whether Kubernetes allows the name. */
export function isValidName(name: string, kind: LockOrNamespace): boolean {
  const { form, lengthMax } = forms[kind];
  return name.length <= lengthMax && form.test(name);
}

/** A name that the pattern matches and Kubernetes allows, or null when there is none. */
export function exampleNameForPattern(pattern: string, kind: LockOrNamespace): string | null {
  const shortest = pattern.replaceAll(/\*+/g, (_, at: number) => {
    const before = pattern[at - 1] ?? '';
    const after = /[^*]/.exec(pattern.slice(at))?.[0] ?? '';
    return mayBeAdjacent(before, after) ? '' : 'x';
  });
  return isValidName(shortest, kind) ? shortest : null;
}

/** Whether two characters may stand next to each other in a name. An empty string means the start or end of the name. */
function mayBeAdjacent(before: string, after: string): boolean {
  return before === '' || after === '' ? /[a-z0-9]/.test(before + after) : !/[-.]\.|\.-/.test(before + after);
}
