import { existsSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { type CertificateStatus, unknownExpiryMs } from '../../api/auth/certificate-status.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { loadSecuritySettings } from '../../config/load-configuration.ts';
import {
  describeCertificate,
  formatCertificates,
  parseCertificates,
} from '../../security/certificates.ts';
import { parseCertificateId } from '../../security/revocable-certificate.ts';
import { addRevocations } from '../../security/revocation-file.ts';
import { readPem, revocationFile } from '../../security/tls-files.ts';
import { withAuth } from '../auth/with-auth.ts';
import type { ClientOptions } from '../support/access.ts';
import type { Api } from '../support/api.ts';
import { formatRow, printNotice, printResult } from '../support/print.ts';
import { listLocalIdentities, readLocalChain } from './local-certificates.ts';

/** `gossip-raft tls revoke CERTIFICATE`, given a file, a serial number or a fingerprint. */
export async function revokeCertificate(
  argument: string,
  options: ClientOptions & { readonly force?: boolean },
): Promise<void> {
  const directory = findTlsDirectory(options);
  const certificate = readArgument(argument, directory);
  await withAuth(options, async api => {
    const call = {
      body: { certificate, force: options.force === true },
      expects: 'serial',
    } as const;
    const { serial, name } = await api
      .call('POST /v1/auth/certificates/revoke', call, { isRepeatable: true })
      .catch((error: unknown) => {
        throw error instanceof RequestProblem
          ? new StartupError(`${error.message}. ${error.hint}`)
          : error;
      });
    printResult(
      options,
      { serial, name, revoked: true },
      `revoked the certificate ${serial} of ${name}`,
    );
    if (directory !== undefined) saveRevocations(directory, await fetchCertificates(api));
  });
}

const fetchCertificates = (api: Api): Promise<CertificateStatus> =>
  api.call('GET /v1/auth/certificates', { expects: 'in_use' });

/** `gossip-raft tls status`: lists the certificates in use, then the revoked ones. */
export const showCertificates = (options: ClientOptions): Promise<void> =>
  withAuth(options, async api => {
    const status = await fetchCertificates(api);
    printResult(options, status, [
      ...status.in_use.map(({ holder, kind, serial, expires_at: expiresAt, revoked, subject }) => {
        const verb = Date.parse(expiresAt) > Date.now() ? 'valid until' : 'expired';
        return formatRow(
          holder,
          kind,
          serial,
          revoked ? 'revoked' : `${verb} ${expiresAt}`,
          subject,
        );
      }),
      ...status.unreachable.map(server => formatRow(server, 'unreachable')),
      ...status.revoked.map(({ name, serial }) => formatRow(name, '-', serial, 'revoked')),
    ]);
  });

function findTlsDirectory({ url, config }: ClientOptions): string | undefined {
  const path = resolve(config);
  return url === undefined && existsSync(path) ? loadSecuritySettings(path)?.tls : undefined;
}

/** Returns the certificate in PEM format if it is on this machine, and otherwise its ID. */
function readArgument(argument: string, directory: string | undefined): string {
  // Parsing drops any private key in the file, which must not be sent.
  if (existsSync(argument) && !statSync(argument).isDirectory())
    return formatCertificates(parseCertificates(readPem(argument), argument));
  const id = parseCertificateId(argument);
  if (id === undefined) {
    throw new StartupError(
      `there is no file ${argument}; expected a certificate file, or a serial number or SHA-256 fingerprint in hexadecimal`,
    );
  }
  if (directory === undefined) return id;
  const chain = listLocalIdentities(directory)
    .map(identity => readLocalChain(directory, identity))
    .find(candidate => {
      const { serial, fingerprint } = candidate ? describeCertificate(candidate[0]) : {};
      return id === serial || id === fingerprint;
    });
  return chain === undefined ? id : formatCertificates(chain);
}

function saveRevocations(directory: string, { revoked }: CertificateStatus): void {
  const revocations = revoked.map(({ expires_at: expiresAt, ...certificate }) => ({
    ...certificate,
    expiresAtMs: expiresAt === null ? unknownExpiryMs : Date.parse(expiresAt),
  }));
  try {
    addRevocations(directory, revocations);
  } catch (error) {
    printNotice(`warning: cannot update ${revocationFile(directory)}: ${(error as Error).message}`);
  }
}
