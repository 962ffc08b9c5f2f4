import { nameUpTo, wholeFrom } from '../../api/jobs/job-fields.ts';
import { nameMaxBytes, replicasMax } from '../../machines/services/unit.ts';

/* Schemas for the fields that refer to an existing deployment. */

export const deploymentName = nameUpTo(nameMaxBytes);
export const serviceName = nameUpTo(nameMaxBytes);
export const instanceName = nameUpTo(nameMaxBytes);
export const replicas = wholeFrom(0, replicasMax);
