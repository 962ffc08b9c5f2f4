import { listHeldCertificates } from '../../client/cluster/certificate-inventory.ts';
import type { MemberView } from '../../client/cluster/member-view.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { RequestProblem } from '../core/problem.ts';
import { type KnownCertificates, unknownExpiryMs } from './certificate-status.ts';

export type RevocationRequest = {
  /** A serial number or a SHA-256 fingerprint in lower-case hexadecimal. */
  readonly id: string;
  /** The holder and expiry, if the caller has the certificate. */
  readonly name?: string | undefined;
  readonly expiresAtMs?: number | undefined;
  /** Allows revoking the certificate that a member uses, or an unknown serial number. */
  readonly force: boolean;
};

type RevokeOperation = Extract<Operation, { readonly op: 'auth.revokeCertificate' }>;

/** The name of a certificate that neither the cluster nor the caller could identify. */
const unknownHolder = 'an unknown holder';
const fingerprintLength = 64;

/** Returns the operation that revokes a certificate. Throws a RequestProblem if that is unsafe. */
export function planRevocation(
  known: KnownCertificates,
  request: RevocationRequest,
): RevokeOperation {
  const revocation = identify(known, request);
  const holders = known.view.members.filter(member => mayUse(known, member, revocation.serial));
  const isRevoked = known.records.some(r => r.serial === revocation.serial && r.isRevoked);
  if (!isRevoked) assertDispensable(known, holders, request.force);
  return { op: 'auth.revokeCertificate', ...revocation };
}

function identify({ view, records }: KnownCertificates, request: RevocationRequest) {
  const { id } = request;
  const inUse = listHeldCertificates(view)
    .flatMap(({ server, url, certificates }) =>
      certificates.map(certificate => ({ ...certificate, name: server ?? `gateway ${url}` })),
    )
    .filter(({ serial, fingerprint }) => id === serial || id === fingerprint);
  const revocable = inUse.find(({ kind }) => kind === 'server' || kind === 'gateway');
  if (revocable === undefined && inUse[0] !== undefined) throw notRevocable(inUse[0].kind);
  const match = revocable ?? records.find(({ serial }) => serial === id);
  if (match === undefined && id.length === fingerprintLength) {
    const detail = `no server or gateway uses a certificate with the fingerprint ${id}`;
    throw new RequestProblem('badParameter', detail, 'Pass its serial number or the certificate.');
  }
  if (match === undefined && request.name === undefined && !request.force) {
    const detail = `the cluster has no record of the serial number ${id}`;
    const hint = 'Check the number, and then pass the certificate, --force or {"force":true}.';
    throw new RequestProblem('badParameter', detail, hint);
  }
  return {
    serial: match?.serial ?? id,
    name: match?.name.slice(0, 200) ?? request.name ?? unknownHolder,
    expiresAtMs: match?.expiresAtMs ?? request.expiresAtMs ?? unknownExpiryMs,
  };
}

function notRevocable(kind: string): RequestProblem {
  const [detail, hint] =
    kind === 'https'
      ? ['only HTTPS clients check this certificate', 'Replace it, and revoke it at its own CA.']
      : ['the certificate is a CA', 'Replace it with "gossip-raft tls rotate-ca".'];
  return new RequestProblem('badParameter', detail, hint);
}

/** An unreachable member may be using any certificate that it has ever presented. */
function mayUse({ records }: KnownCertificates, member: MemberView, serial: string): boolean {
  const { id, standing, security } = member;
  if (standing === 'outside') return false;
  if (security?.certificate) return security.certificate.serial === serial;
  return records.some(record => record.serial === serial && record.name === id);
}

function assertDispensable(
  { view, records }: KnownCertificates,
  holders: readonly MemberView[],
  force: boolean,
): void {
  const [holder, secondHolder] = holders;
  if (holder === undefined) return;
  const names = holders.map(({ id }) => id).join(', ');
  const subject = secondHolder === undefined ? holder.id : "'*'";
  const renewal = `Run "gossip-raft tls issue server ${subject}", copy the new files to ${names}, and then revoke the old certificate.`;
  const voters = view.members.filter(member => member.standing === 'voter');
  // A voter whose certificate was revoked a moment ago still looks like a follower.
  const isRevoked = ({ security }: MemberView): boolean =>
    records.some(record => record.isRevoked && record.serial === security?.certificate?.serial);
  const remainingCount = voters.filter(
    voter => !holders.includes(voter) && voter.reachable && voter.isFollowing && !isRevoked(voter),
  ).length;
  if (holders.some(({ standing }) => standing === 'voter') && 2 * remainingCount <= voters.length) {
    const detail = `without ${names}, only ${remainingCount} of ${voters.length} voters would work, which is no majority`;
    throw new RequestProblem('certificateInUse', detail, renewal);
  }
  if (force) return;
  const detail = `the member ${holder.id} ${holder.reachable ? 'uses' : 'cannot be reached and may use'} this certificate`;
  const hint = `${renewal} To cut ${names} off now, pass --force or {"force":true}.`;
  throw new RequestProblem('certificateInUse', detail, hint);
}
