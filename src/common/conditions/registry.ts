import { clusterConditions } from './cluster.ts';
import { consumerConditions } from './consumer.ts';
import { credentialConditions } from './credential.ts';
import type { ConditionDefinition } from './definition.ts';
import { diskConditions } from './disk.ts';
import { integrityConditions } from './integrity.ts';
import { jobConditions } from './job.ts';
import { limitConditions } from './limit.ts';
import { memberConditions } from './member.ts';
import { repairConditions } from './repair.ts';
import { retentionConditions } from './retention.ts';
import { retryConditions } from './retry.ts';
import { serviceConditions } from './service.ts';
import { stateConditions } from './state.ts';
import { timeConditions } from './time.ts';

const definitions = {
  ...clusterConditions,
  ...stateConditions,
  ...repairConditions,
  ...timeConditions,
  ...diskConditions,
  ...integrityConditions,
  ...retentionConditions,
  ...memberConditions,
  ...retryConditions,
  ...limitConditions,
  ...credentialConditions,
  ...serviceConditions,
  ...jobConditions,
  ...consumerConditions,
};

/** Identifies a kind of condition. Codes are public: they appear in findings and metrics. */
export type ConditionCode = keyof typeof definitions;

/**
 * Every condition that the product reports. Health, `doctor`, the metric `gossip_raft_condition`,
 * the alert rules, the log and the manual are derived from it.
 */
export const conditionRegistry: Readonly<Record<ConditionCode, ConditionDefinition>> = definitions;
