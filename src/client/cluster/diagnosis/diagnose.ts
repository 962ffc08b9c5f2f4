import { type CheckName, checkNames } from '../../../common/conditions/definition.ts';
import type { ClusterView } from '../cluster-view.ts';
import { checkCertificates } from './check-certificates.ts';
import { checkClocks } from './check-clocks.ts';
import { checkConfiguration } from './check-configuration.ts';
import { checkQuorum } from './check-quorum.ts';
import { checkReachability } from './check-reachability.ts';
import { checkDisk, checkQuota } from './check-storage.ts';
import { checkVersions } from './check-versions.ts';
import type { Evidence } from './collect-evidence.ts';
import type { Check, CheckResult, Finding } from './finding.ts';

/** A check that measures nothing itself: its findings are the conditions that servers report. */
const reportedOnly: Check = () => ({ findings: [], summary: 'no server reports a problem' });

const checks: Readonly<Record<CheckName, Check>> = {
  quorum: checkQuorum,
  reachability: checkReachability,
  versions: checkVersions,
  state: reportedOnly,
  clocks: checkClocks,
  disk: checkDisk,
  quota: checkQuota,
  limits: reportedOnly,
  certificates: checkCertificates,
  backups: reportedOnly,
  services: reportedOnly,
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
  const results = checkNames.map(check => ({ check, ...runCheck(check, view, evidence) }));
  const findings = results.flatMap(({ check, findings }) =>
    findings.map(finding => ({ check, ...withTrimAdvice(finding, evidence) })),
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

/** Runs a check and adds the reported conditions, which replace its findings about the same. */
function runCheck(check: CheckName, view: ClusterView, evidence: Evidence): CheckResult {
  const result = checks[check](view, evidence);
  // A finding that groups several servers, such as those that share a file, is the shorter form.
  const isGrouped = ({ code, servers: [server = '', ...others] }: Finding): boolean =>
    others.length === 0 &&
    result.findings.some(
      group => group.code === code && group.servers.length > 1 && group.servers.includes(server),
    );
  const reported = (view.conditions ?? [])
    .filter(condition => condition.check === check && !isGrouped(condition))
    .map(({ code, severity, servers, cause, remedy }) => ({
      code,
      severity,
      servers,
      cause,
      remedy,
    }));
  if (reported.length === 0) return result;
  const isReported = ({ code, servers }: Finding): boolean =>
    reported.some(other => other.code === code && other.servers.join() === servers.join());
  const findings = [...result.findings.filter(finding => !isReported(finding)), ...reported];
  const summary = checks[check] === reportedOnly ? 'see the problems below' : result.summary;
  return { findings, summary };
}

const spaceCodes: readonly string[] = ['diskLow', 'diskFull', 'diskTooSmall'];

const withTrimAdvice = (finding: Finding, { trimAdvice }: Evidence): Finding =>
  trimAdvice !== undefined && spaceCodes.includes(finding.code)
    ? { ...finding, remedy: `${finding.remedy} ${trimAdvice}` }
    : finding;

const isError = ({ severity }: Finding): boolean => severity === 'error';

function getStatus({ findings, isSkipped }: CheckResult): Diagnosis['checks'][number]['status'] {
  if (findings.length > 0) return findings.some(isError) ? 'error' : 'warning';
  return isSkipped === true ? 'skipped' : 'ok';
}
