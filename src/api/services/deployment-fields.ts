import { nameMaxBytes, replicasMax } from '../../machines/services/unit.ts';
import { boundedNameSchema, integerBetween } from '../jobs/job-fields.ts';

/* Schemas for the fields that refer to an existing deployment. */

export const deploymentName = boundedNameSchema(nameMaxBytes);
export const serviceName = boundedNameSchema(nameMaxBytes);
export const instanceName = boundedNameSchema(nameMaxBytes);
export const replicas = integerBetween(0, replicasMax);
