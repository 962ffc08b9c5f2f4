import { toCertificateStatus } from '../../api/auth/certificate-status.ts';
import { planRevocation } from '../../api/auth/plan-revocation.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { accessGroup } from '../../api/routes/access.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { fetchKnownCertificates } from '../../requests/auth/known-certificates.ts';
import { parseRevocationTarget } from '../../security/revocable-certificate.ts';
import type { RouteContext } from '../http/context.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

/** Routes to list certificates and to revoke one. */
export const certificateRoutes: readonly Route[] = [
  route(accessGroup, 'GET /v1/auth/certificates', async (ctx, { client }, { deadlineMs }) => {
    ctx.body = toCertificateStatus(await fetchKnownCertificates(client, deadlineMs));
  }),
  route(
    accessGroup,
    'POST /v1/auth/certificates/revoke',
    async (ctx, context, { body: { certificate, force }, ...options }) => {
      const target = parseTarget(certificate, context);
      const known = await fetchKnownCertificates(context.client, options.deadlineMs);
      const operation = planRevocation(known, { ...target, force });
      const { leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { serial: operation.serial, name: operation.name, revoked: true, leader };
    },
  ),
];

/** The errors never quote the text, which may be a private key that was sent by mistake. */
function parseTarget(text: string, { gatewayClient }: RouteContext) {
  try {
    return parseRevocationTarget(text, gatewayClient.credentials?.current.tls?.ca);
  } catch (error) {
    if (!(error instanceof StartupError)) throw error;
    const hint = 'Send a certificate in PEM format, its serial number or its SHA-256 fingerprint.';
    throw new RequestProblem('badParameter', error.message, hint);
  }
}
