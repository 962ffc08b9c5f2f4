import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { isWildcard } from '../../common/addresses.ts';
import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { KeyPair } from '../../security/certificates.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import { formatReissueRemedy } from '../../security/expiry.ts';
import { isSharedIdentity } from '../../security/identity.ts';

/** Conditions are listed for every status request. */
const parsedCertificates = new WeakMap<KeyPair, X509Certificate>();

/** Reports a certificate that does not name the host of its server's address. */
export function listAddressConditions(
  server: string,
  host: string,
  credentials: CredentialStore,
): ConditionReport[] {
  const own = credentials.current.tls?.own;
  if (own === undefined || credentials.hasHttpsCertificate) return [];
  const certificate = parsedCertificates.get(own) ?? new X509Certificate(own.cert);
  parsedCertificates.set(own, certificate);
  // A certificate has neither the zone of an IPv6 address nor the final dot of a DNS name.
  const name = host.replace(/%.*|\.$/, '');
  const match = isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name);
  if (match !== undefined || isWildcard(host)) return [];
  const cause = `the certificate of ${server} does not name its address ${host}, so HTTPS clients refuse it there`;
  return [
    {
      code: 'certificateLacksAddress',
      servers: [server],
      cause,
      remedy: formatReissueRemedy(server, isSharedIdentity(own.identity)),
    },
  ];
}
