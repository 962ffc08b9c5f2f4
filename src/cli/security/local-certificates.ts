import { existsSync, readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describeCertificate, parseCertificates } from '../../security/certificates.ts';
import {
  type ExpectedIdentity,
  type Identity,
  parseIdentity,
  sharedIdentity,
} from '../../security/identity.ts';
import { identityFiles, readPem } from '../../security/tls-files.ts';

/** Lists every server, gateway and user that has a certificate in a TLS directory. */
export function listLocalIdentities(directory: string): Identity[] {
  const list = (kind: 'server' | 'user'): Identity[] => {
    const folder = join(directory, `${kind}s`);
    return (existsSync(folder) ? readdirSync(folder) : [])
      .filter(file => file.endsWith('.pem'))
      .map(file => ({ kind, name: basename(file, '.pem') }));
  };
  const gateway = parseIdentity(readLocalChain(directory, { kind: 'gateway' })?.[0].subjectAltName);
  const shared = existsSync(identityFiles(directory, sharedIdentity).cert) ? [sharedIdentity] : [];
  return [
    ...list('server'),
    ...shared,
    ...(gateway?.kind === 'gateway' ? [gateway] : []),
    ...list('user'),
  ];
}

/** Returns undefined if the identity has no certificate in the directory. */
export function readLocalChain(directory: string, identity: ExpectedIdentity) {
  const { cert } = identityFiles(directory, identity);
  return existsSync(cert) ? parseCertificates(readPem(cert), cert) : undefined;
}

export function readLocalSerial(directory: string, identity: Identity): string | undefined {
  const chain = readLocalChain(directory, identity);
  return chain && describeCertificate(chain[0]).serial;
}
