import type { ClusterView } from '../cluster-view.ts';
import { checkCertificates } from './check-certificates.ts';
import { checkClocks } from './check-clocks.ts';
import { checkConfiguration } from './check-configuration.ts';
import { checkQuorum } from './check-quorum.ts';
import { checkReachability } from './check-reachability.ts';
import { checkDisk, checkQuota } from './check-storage.ts';
import { checkVersions } from './check-versions.ts';
import type { Evidence } from './collect-evidence.ts';
import {
  type Check,
  type CheckName,
  type CheckResult,
  checkNames,
  type Finding,
} from './finding.ts';

const checks: Readonly<Record<CheckName, Check>> = {
  quorum: checkQuorum,
  reachability: checkReachability,
  versions: checkVersions,
  clocks: checkClocks,
  disk: checkDisk,
  quota: checkQuota,
  certificates: checkCertificates,
  configuration: checkConfiguration,
};

export type Diagnosis = {
  readonly checks: readonly {
    readonly check: CheckName;
    readonly status: 'ok' | 'warning' | 'error' | 'skipped';
    readonly summary: string;
  }[];
  /** Errors come first. */
  readonly findings: readonly (Finding & { readonly check: CheckName })[];
};

/** Runs all checks. */
export function diagnose(view: ClusterView, evidence: Evidence): Diagnosis {
  const results = checkNames.map(check => ({ check, ...checks[check](view, evidence) }));
  const findings = results.flatMap(({ check, findings }) =>
    findings.map(finding => ({ check, ...finding })),
  );
  return {
    checks: results.map(result => ({
      check: result.check,
      status: getStatus(result),
      summary: result.summary,
    })),
    findings: findings.sort((a, b) => Number(isError(b)) - Number(isError(a))),
  };
}

const isError = ({ severity }: Finding): boolean => severity === 'error';

function getStatus({ findings, isSkipped }: CheckResult): Diagnosis['checks'][number]['status'] {
  if (findings.length > 0) return findings.some(isError) ? 'error' : 'warning';
  return isSkipped === true ? 'skipped' : 'ok';
}
