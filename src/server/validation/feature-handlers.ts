import { bullmqValidators } from './bullmq.ts';
import { machineValidators } from './custom.ts';
import type { Validators } from './fields.ts';
import { jobValidators } from './jobs.ts';
import { serviceValidators } from './services/deployment.ts';

export const featureValidators: Validators = {
  ...bullmqValidators,
  ...jobValidators,
  ...machineValidators,
  ...serviceValidators,
};
