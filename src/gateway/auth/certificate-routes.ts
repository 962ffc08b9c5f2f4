import { z } from 'zod';
import { fetchKnownCertificates, toCertificateStatus } from '../../api/auth/certificate-status.ts';
import { planRevocation } from '../../api/auth/plan-revocation.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { parseRevocationTarget } from '../../security/revocable-certificate.ts';
import type { GatewayContext } from '../http/context.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

const certificatesPath = '/v1/auth/certificates';

const revocationSchema = z.strictObject({
  certificate: z.string(),
  force: z.boolean().default(false),
});

/** Routes to list certificates and to revoke one. */
export const certificateRoutes: readonly Route[] = [
  route({
    method: 'get',
    path: certificatesPath,
    permission: 'cluster:admin',
    async handle(ctx, { client }, { deadlineMs }) {
      ctx.body = toCertificateStatus(await fetchKnownCertificates(client, deadlineMs));
    },
  }),
  route({
    method: 'post',
    path: `${certificatesPath}/revoke`,
    permission: 'cluster:admin',
    body: jsonBody(revocationSchema, '{"certificate":"5f3a09c1"}', { isLarge: true }),
    isWrite: true,
    retryHint: 'The request is safe to retry.',
    async handle(ctx, context, { body: { certificate, force }, ...options }) {
      const target = parseTarget(certificate, context);
      const known = await fetchKnownCertificates(context.client, options.deadlineMs);
      const operation = planRevocation(known, { ...target, force });
      const { leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { serial: operation.serial, name: operation.name, revoked: true, leader };
    },
  }),
];

/** The errors never quote the text, which may be a private key that was sent by mistake. */
function parseTarget(text: string, { gatewayClient }: GatewayContext) {
  try {
    return parseRevocationTarget(text, gatewayClient.credentials?.current.tls?.ca);
  } catch (error) {
    if (!(error instanceof StartupError)) throw error;
    const hint = 'Send a certificate in PEM format, its serial number or its SHA-256 fingerprint.';
    throw new RequestProblem('badParameter', error.message, hint);
  }
}
