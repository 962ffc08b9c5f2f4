import type { ConditionReport } from '../common/conditions/condition.ts';
import type { CredentialStore } from './credential-store.ts';
import {
  type CertificateHolder,
  type CertificateInUse,
  formatHolder,
  listCertificatesInUse,
  listExpiryConditions,
} from './expiry.ts';

/** The public state of a process's credentials. A gateway sends it to the leader. */
export type CredentialStatus = {
  readonly certificates: CertificateInUse[];
  /** Why the files cannot be loaded; empty if they can. */
  readonly fileProblem: string;
};

export const describeCredentials = ({ current, problem }: CredentialStore): CredentialStatus => ({
  certificates: listCertificatesInUse(current.tls),
  fileProblem: problem ?? '',
});

/** Reports the expiring certificates and unusable files of a server or gateway. */
export function listCredentialConditions(
  holder: CertificateHolder,
  { certificates, fileProblem }: CredentialStatus,
): ConditionReport[] {
  const conditions = listExpiryConditions(holder, certificates);
  if (fileProblem === '') return conditions;
  const servers = holder.server === undefined ? [] : [holder.server];
  const cause = `${formatHolder(holder)} has an unusable file: ${fileProblem}`;
  return [...conditions, { code: 'securityFilesInvalid', servers, cause }];
}
