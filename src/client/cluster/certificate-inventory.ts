import type { CertificateHolder, CertificateInUse } from '../../security/expiry.ts';
import type { ClusterView } from './cluster-view.ts';
import type { MemberView } from './member-view.ts';

/** A server or gateway, with the certificates that it presents or trusts. */
export type HeldCertificates = CertificateHolder & {
  readonly certificates: readonly CertificateInUse[];
};

/** Lists the certificates of the reachable servers, and of the gateways that the leader knows. */
export const listHeldCertificates = ({
  members,
  callers,
}: Pick<ClusterView, 'members' | 'callers'>): HeldCertificates[] => [
  ...members.map(member => ({ server: member.id, certificates: listServerCertificates(member) })),
  ...callers.flatMap(({ door }) => {
    if (!door) return [];
    const { url, server, certificates } = door;
    // A gateway inside a server shares all other certificates with it.
    const own = certificates.filter(({ kind }) => server === undefined || kind === 'https');
    return { url, server, certificates: own };
  }),
];

export function listServerCertificates({ security }: MemberView): CertificateInUse[] {
  if (!security?.certificate) return [];
  return [security.certificate, ...security.intermediates, ...security.authorities];
}
