import type { CheckName, ConditionDefinition } from './definition.ts';
import { type ConditionCode, conditionRegistry } from './registry.ts';

/** An occurrence of a condition, as its source reports it. */
export type ConditionReport = {
  readonly code: ConditionCode;
  /** A clause with a subject and the actual values: `the disk of n1 has only 2 MiB free`. */
  readonly cause: string;
  /** The affected servers; empty for the whole cluster. Default: the server that reports it. */
  readonly servers?: readonly string[];
  /** Replaces the registry's remedy with a more specific one. */
  readonly remedy?: string;
  /** Replaces the registry's severity. */
  readonly severity?: ConditionDefinition['severity'];
  /** Replaces the registry's `isAdvisory`. */
  readonly isAdvisory?: boolean;
};

/**
 * An occurrence with its definition filled in. Servers send this form, so that an older gateway or
 * CLI can show the conditions of a newer server.
 */
export type ActiveCondition = {
  readonly check: CheckName;
  readonly code: string;
  readonly severity: ConditionDefinition['severity'];
  readonly servers: readonly string[];
  readonly cause: string;
  readonly remedy: string;
  readonly isAdvisory: boolean;
};

export function toActiveCondition(
  report: ConditionReport,
  defaultServers: readonly string[] = [],
): ActiveCondition {
  const { check, severity, remedy, isAdvisory = false } = conditionRegistry[report.code];
  return {
    check,
    code: report.code,
    severity: report.severity ?? severity,
    servers: report.servers ?? defaultServers,
    cause: report.cause,
    remedy: report.remedy ?? remedy,
    isAdvisory: report.isAdvisory ?? isAdvisory,
  };
}

/**
 * Identifies an occurrence regardless of who reports it and of the numbers in its cause, which
 * change from moment to moment. The digits of names such as `n1` are kept.
 */
export const identifyCondition = ({ code, servers, cause }: ActiveCondition): string =>
  JSON.stringify([code, servers, cause.replaceAll(/\b\d[\d.,]*( ?\w+)?/g, '#')]);

/** Keeps the first report of each occurrence. */
export function mergeConditions(conditions: readonly ActiveCondition[]): ActiveCondition[] {
  const byIdentity = new Map<string, ActiveCondition>();
  for (const condition of conditions) {
    const identity = identifyCondition(condition);
    if (!byIdentity.has(identity)) byIdentity.set(identity, condition);
  }
  return [...byIdentity.values()];
}
