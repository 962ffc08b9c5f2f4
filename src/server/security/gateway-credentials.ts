import type { ConditionReport } from '../../common/conditions/condition.ts';
import {
  type CredentialStatus,
  listCredentialConditions,
} from '../../security/credential-conditions.ts';
import type { Caller } from '../../transport/generated/gossipraft/Caller.ts';
import type { CertificateSummary } from '../../transport/generated/gossipraft/CertificateSummary.ts';

const certificatesMax = 32;
const textMaxLength = 500;
const nameMaxLength = 64;
/** The latest time that a Date can hold. */
const dateMaxMs = 8.64e15;

/** Bounds what a gateway reports about its credentials, because every status repeats it. */
export const readCredentialStatus = (
  certificates: readonly CertificateSummary[],
  fileProblem: string,
): CredentialStatus => ({
  certificates: certificates
    .slice(0, certificatesMax)
    .map(
      ({ kind = '', subject = '', serial = '', fingerprint = '', validFromMs, expiresAtMs }) => ({
        kind: kind.slice(0, nameMaxLength),
        subject: subject.slice(0, textMaxLength),
        serial: serial.slice(0, nameMaxLength),
        fingerprint: fingerprint.slice(0, nameMaxLength),
        validFromMs: Math.min(Number(validFromMs ?? 0), dateMaxMs),
        expiresAtMs: Math.min(Number(expiresAtMs ?? 0), dateMaxMs),
      }),
    ),
  fileProblem: fileProblem.slice(0, textMaxLength),
});

/**
 * Reports the credentials of the gateways that are connected to this leader. A gateway whose HTTPS
 * certificate has expired cannot be asked for them.
 */
export const listGatewayConditions = (callers: Iterable<Caller>): ConditionReport[] =>
  [...callers].flatMap(({ door }) =>
    door
      ? listCredentialConditions(
          door,
          readCredentialStatus(door.certificates ?? [], door.fileProblem ?? ''),
        )
      : [],
  );
