import { z } from 'zod';
import { listHeldCertificates } from '../../client/cluster/certificate-inventory.ts';
import type { ClusterView } from '../../client/cluster/cluster-view.ts';
import type { CertificateRecord } from '../../machines/auth/state.ts';
import type { Json } from '../core/json-schema.ts';

/** The expiry of a certificate of which only the serial is known (RFC 5280, 4.1.2.5). */
export const unknownExpiryMs = Date.UTC(9999, 11, 31, 23, 59, 59);

/** The body of `GET /v1/auth/certificates`. */
export const certificateStatusSchema = z.object({
  in_use: z.array(
    z.object({
      holder: z.string().describe('The name of a server, or the URL of a standalone gateway.'),
      kind: z.string().describe('`server`, `gateway`, `https`, `ca` or `intermediate`.'),
      subject: z.string(),
      serial: z.string(),
      fingerprint: z.string().describe('SHA-256, in hexadecimal.'),
      expires_at: z.iso.datetime(),
      revoked: z.boolean(),
    }),
  ),
  revoked: z.array(
    z.object({
      serial: z.string(),
      name: z.string().describe('The name of a server, or the kind and name of another holder.'),
      expires_at: z.iso.datetime().nullable().describe('Null if it is unknown.'),
    }),
  ),
  unreachable: z.array(z.string()).describe('The servers that `in_use` lacks.'),
});
export type CertificateStatus = Json<z.infer<typeof certificateStatusSchema>>;

/** What the servers use, and what the replicated state has recorded. */
export type KnownCertificates = {
  readonly view: ClusterView;
  readonly records: readonly CertificateRecord[];
};

export function toCertificateStatus({ view, records }: KnownCertificates): CertificateStatus {
  const revoked = records.filter(({ isRevoked }) => isRevoked);
  const revokedSerials = new Set(revoked.map(({ serial }) => serial));
  return {
    in_use: listHeldCertificates(view).flatMap(({ server, url = '', certificates }) =>
      certificates.map(({ kind, subject, serial, fingerprint, expiresAtMs }) => ({
        holder: server ?? url,
        kind,
        subject,
        serial,
        fingerprint,
        expires_at: new Date(expiresAtMs).toISOString(),
        revoked: revokedSerials.has(serial),
      })),
    ),
    revoked: revoked.map(({ serial, name, expiresAtMs }) => ({
      serial,
      name,
      expires_at: expiresAtMs >= unknownExpiryMs ? null : new Date(expiresAtMs).toISOString(),
    })),
    unreachable: view.members.filter(({ reachable }) => !reachable).map(({ id }) => id),
  };
}
