import { createSecureContext, type PeerCertificate, type SecureContext } from 'node:tls';
import type { SecurityMode } from '../config/security-settings.ts';
import type { KeyPair } from './certificates.ts';
import { type ExpectedIdentity, findIdentityError, parseIdentity } from './identity.ts';

export const minTlsVersion = 'TLSv1.3';

export type ClientTlsOptions = {
  readonly secureContext: SecureContext;
  readonly checkServerIdentity: (host: string, certificate: PeerCertificate) => Error | undefined;
  /** A fixed name, because SNI does not allow IP addresses. */
  readonly servername: string;
  readonly rejectUnauthorized: true;
};

/** Whether outgoing connections use TLS. A caller must not send its token if they do not. */
export const shouldDialTls = (mode: SecurityMode, hasToken = false): boolean =>
  mode === 'require' || mode === 'connect' || (mode === 'accept' && hasToken);

/**
 * Options for `tls.connect` that verify the listener's identity instead of its host name, so a
 * server keeps its certificate when its address changes.
 */
export const clientTlsOptions = (
  { ca, own: ownKeyPair }: { readonly ca: string; readonly own?: KeyPair | undefined },
  expectedIdentity: ExpectedIdentity,
): ClientTlsOptions => ({
  secureContext: createSecureContext({
    ca,
    ...(ownKeyPair && { cert: ownKeyPair.cert, key: ownKeyPair.key }),
    minVersion: minTlsVersion,
  }),
  checkServerIdentity: (_host, { subjectaltname }) => {
    const message = findIdentityError(parseIdentity(subjectaltname), expectedIdentity);
    return message === undefined ? undefined : new Error(message);
  },
  servername: 'gossip-raft',
  rejectUnauthorized: true,
});
