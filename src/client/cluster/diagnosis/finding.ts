import type { ConditionCode } from '../../../common/conditions/registry.ts';
import type { ClusterView } from '../cluster-view.ts';
import type { Evidence } from './collect-evidence.ts';

/** A problem and its remedy. */
export type Finding = {
  /** Stable identifier of the kind of problem, such as `clockSkew`. */
  readonly code: string;
  /** An error has cost availability or fault tolerance. A warning has not yet. */
  readonly severity: 'error' | 'warning';
  /** The affected servers. Empty if the problem concerns the whole cluster or the observer. */
  readonly servers: readonly string[];
  readonly cause: string;
  readonly remedy: string;
};

export type CheckResult = {
  readonly findings: readonly Finding[];
  /** One line about what was measured. */
  readonly summary: string;
  /** True if there was nothing to check, or no server supplied the data. */
  readonly isSkipped?: boolean;
};

export type Check = (view: ClusterView, evidence: Evidence) => CheckResult;

const createFinding =
  (severity: Finding['severity']) =>
  (code: ConditionCode, servers: readonly string[], cause: string, remedy: string): Finding => ({
    code,
    severity,
    servers,
    cause,
    remedy,
  });
export const error = createFinding('error');
export const warning = createFinding('warning');

export const noDataResult = (findings: readonly Finding[] = []): CheckResult => ({
  findings,
  summary: 'no server reported this',
  isSkipped: true,
});
