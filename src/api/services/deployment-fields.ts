import { nameMaxBytes, replicasMax } from '../../machines/services/unit.ts';
import { boundedName, integerBetween } from '../jobs/job-fields.ts';

/* Schemas for the fields that refer to an existing deployment. */

export const deploymentName = boundedName(nameMaxBytes);
export const serviceName = boundedName(nameMaxBytes);
export const instanceName = boundedName(nameMaxBytes);
export const replicas = integerBetween(0, replicasMax);
