import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';

/** Returns the peer's certificates, leaf first. They are unverified unless `socket.authorized`. */
export function readPeerChain(socket: TLSSocket): X509Certificate[] {
  const chain = new Set<DetailedPeerCertificate>();
  let certificate: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
  // A root is its own issuer.
  while (certificate?.raw !== undefined && !chain.has(certificate)) {
    chain.add(certificate);
    certificate = certificate.issuerCertificate;
  }
  return [...chain].map(({ raw }) => new X509Certificate(raw));
}
