/**
 * Name constraints: the names that a CA may certify. Many companies limit their CAs to their own domains.
 *
 * The rules are those of Go's verifier: the constraints hold for every name in every certificate below the CA, not only for the name
 * that is called. SOURCE: https://github.com/golang/go/blob/master/src/crypto/x509/constraints.go
 */
import { BlockList, isIPv6 } from 'node:net';
import { AsnConvert } from '@peculiar/asn1-schema';
import { id_ce_nameConstraints, NameConstraints, type GeneralSubtree } from '@peculiar/asn1-x509';
import { SubjectAlternativeNameExtension, type X509Certificate } from '@peculiar/x509';

/** A DNS name or an IP address. LIMIT: constraints on other kinds are not checked, since a webhook is not called by them. */
interface Name {
  readonly type: 'dns' | 'ip';
  readonly value: string;
}

/** A certificate's own names, and its constraints on the certificates below it. */
export type CertificateNames = Readonly<Record<'own' | 'permitted' | 'excluded', readonly Name[]>>;

/** @throws if the constraints cannot be parsed */
export function namesOf(certificate: X509Certificate): CertificateNames {
  const items = certificate.getExtension(SubjectAlternativeNameExtension)?.names.items ?? [];
  const extension = certificate.getExtension(id_ce_nameConstraints);
  const constraints = extension && AsnConvert.parse(extension.value, NameConstraints);
  return {
    own: items.flatMap(({ type, value }) => (type === 'dns' || type === 'ip' ? [{ type, value }] : [])),
    permitted: subtrees(constraints?.permittedSubtrees),
    excluded: subtrees(constraints?.excludedSubtrees),
  };
}

/** The first of `names` that an issuer's constraints forbid, or null. */
export function forbiddenName(
  { permitted, excluded }: CertificateNames,
  names: readonly Name[],
): string | null {
  const isForbidden = (name: Name): boolean => {
    const ofType = permitted.filter(({ type }) => type === name.type);
    return (
      (ofType.length > 0 && !ofType.some((each) => contains(each, name))) ||
      excluded.some((each) => contains(each, name))
    );
  };
  return names.find(isForbidden)?.value ?? null;
}

function subtrees(found: Iterable<GeneralSubtree> = []): readonly Name[] {
  return [...found].flatMap(({ base: { dNSName, iPAddress } }): readonly Name[] => {
    if (dNSName !== undefined) return [{ type: 'dns', value: dNSName.toLowerCase() }];
    return iPAddress === undefined ? [] : [{ type: 'ip', value: iPAddress }];
  });
}

function contains(subtree: Name, name: Name): boolean {
  if (subtree.type !== name.type) return false;
  if (subtree.type === 'ip') return isInNetwork(name.value, subtree.value);
  const [domain, host] = [subtree.value, name.value.toLowerCase()];
  // With a leading dot, only names below the domain are meant.
  return domain === '' || host === domain || host.endsWith(domain.startsWith('.') ? domain : `.${domain}`);
}

/** `network`: address and prefix length, such as `10.0.0.0/8`. */
function isInNetwork(address: string, network: string): boolean {
  const [base = '', prefix] = network.split('/');
  const family = (ip: string): 'ipv4' | 'ipv6' => (isIPv6(ip) ? 'ipv6' : 'ipv4');
  const list = new BlockList();
  list.addSubnet(base, Number(prefix), family(base));
  return family(address) === family(base) && list.check(address, family(address));
}
