/**
 * Checks X.509 name constraints, which limit the names that a CA may certify. Many companies limit their CAs to their own domains.
 *
 * As in Go's verifier, a CA's constraints apply to every name in every certificate below the CA, not only to the host that is called.
 * SOURCE: https://github.com/golang/go/blob/master/src/crypto/x509/constraints.go
 */
import { BlockList, isIPv6 } from 'node:net';
import type { GeneralName, GeneralSubtree, NameConstraints } from '@peculiar/asn1-x509';

interface Name {
  readonly type: 'dns' | 'ip' | 'email' | 'uri';
  readonly value: string;
}

/** A certificate's own alternative names, and those that it permits or excludes for the certificates below it. */
export interface CertificateNames extends Readonly<
  Record<'own' | 'permitted' | 'excluded', readonly Name[]>
> {
  /** Whether it constrains a kind of name that Go does not check, such as directory names. */
  readonly hasOtherConstraints: boolean;
}

export function certificateNamesOf(
  own: Iterable<GeneralName> = [],
  constraints?: NameConstraints,
): CertificateNames {
  const bases = (subtrees: Iterable<GeneralSubtree> = []) => [...subtrees].map(({ base }) => base);
  const permitted = bases(constraints?.permittedSubtrees);
  const excluded = bases(constraints?.excludedSubtrees);
  return {
    own: [...own].flatMap(namesThatGoChecks),
    permitted: permitted.flatMap(namesThatGoChecks),
    excluded: excluded.flatMap(namesThatGoChecks),
    hasOtherConstraints: [...permitted, ...excluded].some((each) => namesThatGoChecks(each).length === 0),
  };
}

function namesThatGoChecks(name: GeneralName): readonly Name[] {
  const { dNSName: dns, iPAddress: ip, rfc822Name: email, uniformResourceIdentifier: uri } = name;
  return Object.entries({ dns, ip, email, uri }).flatMap(([type, value]) =>
    value === undefined ? [] : { type: type as Name['type'], value },
  );
}

/** The first of `names` that a CA's constraints forbid; null if they allow all. */
export function firstForbiddenName(
  { permitted, excluded }: CertificateNames,
  names: readonly Name[],
): string | null {
  const isForbidden = (name: Name): boolean => {
    const ofType = permitted.filter(({ type }) => type === name.type);
    const isUnpermitted = ofType.length > 0 && !ofType.some((each) => contains(each, name));
    return isUnpermitted || excluded.some((each) => contains(each, name) || isWildcardFor(name, each));
  };
  return names.find(isForbidden)?.value ?? null;
}

/** Whether `name` is a wildcard that could match an excluded name, which makes it forbidden too. */
function isWildcardFor(name: Name, { type, value }: Name): boolean {
  return type === 'dns' && name.value.toLowerCase() === value.toLowerCase().replace(/^[^.]*\./, '*.');
}

function contains(subtree: Name, name: Name): boolean {
  if (subtree.type !== name.type) return false;
  if (subtree.type === 'ip') return isInNetwork(name.value, subtree.value);
  const domain = subtree.value.toLowerCase();
  if (domain.includes('@')) return name.value.toLowerCase() === domain;
  const named =
    name.type === 'uri' ? (URL.parse(name.value)?.hostname ?? '') : name.value.replace(/^.*@/, '');
  const host = named.toLowerCase();
  // With a leading dot, a constraint matches only subdomains. Without it, also the domain itself.
  return domain === '' || host === domain || host.endsWith(domain.startsWith('.') ? domain : `.${domain}`);
}

/** Whether an IP address lies in a network. @param network such as `10.0.0.0/8` */
function isInNetwork(address: string, network: string): boolean {
  const [base = '', prefix] = network.split('/');
  const family = (ip: string): 'ipv4' | 'ipv6' => (isIPv6(ip) ? 'ipv6' : 'ipv4');
  const list = new BlockList();
  list.addSubnet(base, Number(prefix), family(base));
  return family(address) === family(base) && list.check(address, family(address));
}
