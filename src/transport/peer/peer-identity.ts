import type { NodeId } from '../../common/types.ts';
import type { Envelope } from '../../consensus/state/types.ts';
import type { CertificateInfo } from '../../security/certificates.ts';
import { findIdentityError } from '../../security/identity.ts';
import type { CallSecurity } from '../grpc/call-security.ts';
import { type DialCredentials, findPeerAccountError } from '../grpc/dialer.ts';
import { tlsRequiredMessage } from '../grpc/tls-required.ts';
import { MalformedMessage } from '../wire/validate.ts';

export type PeerSender = Pick<Envelope, 'from' | 'fromDirectoryId'>;

/** The transport's access to credentials and to the replicated list of certificates. */
export type PeerSecurity = {
  readonly dial: DialCredentials;
  /** Returns why the certificate is revoked, or may not be used by `sender`. */
  findRevocation(certificate: CertificateInfo, sender?: PeerSender): string | undefined;
  /** Called for each authenticated message. */
  recordUse(certificate: CertificateInfo, sender: PeerSender): void;
  /** Builds the envelope from which a removed server learns that it can shut down. */
  buildRemovalNotice(to: NodeId): Envelope;
};

/** Thrown for a message whose sender has not proven its identity. */
export class UnauthenticatedPeer extends MalformedMessage {}
export class RevokedPeer extends UnauthenticatedPeer {}

/**
 * Returns why this connection may not be used for peer RPCs, regardless of the claimed sender.
 * Undefined if it may.
 */
export function findConnectionError(
  security: PeerSecurity | undefined,
  { isTls, peer, certificateError, socket }: CallSecurity,
): string | undefined {
  if (!isTls) {
    if (security?.dial.store.current.mode === 'require') return tlsRequiredMessage;
    return socket && findPeerAccountError(security?.dial, socket);
  }
  if (peer === undefined) return certificateError ?? 'peer RPCs need a server certificate';
  return findIdentityError(peer.identity, { kind: 'server' });
}

/**
 * Throws unless the certificate belongs to the sender and is still valid. Gossip that the sender
 * relays from other servers is not authenticated, because TLS proves only the last hop.
 */
export function authenticateSender(
  security: PeerSecurity | undefined,
  certificate: CertificateInfo,
  sender: PeerSender,
): void {
  const identityError = findIdentityError(certificate.identity, {
    kind: 'server',
    name: sender.from,
  });
  if (identityError !== undefined) throw new UnauthenticatedPeer(identityError);
  if (Date.now() > certificate.expiresAtMs) {
    throw new UnauthenticatedPeer(`the certificate of ${sender.from} has expired`);
  }
  const revocationReason = security?.findRevocation(certificate, sender);
  if (revocationReason !== undefined) throw new RevokedPeer(revocationReason);
  security?.recordUse(certificate, sender);
}
