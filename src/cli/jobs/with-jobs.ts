import type { ClientOptions } from '../support/access.ts';
import { withBackend } from '../support/with-backend.ts';
import { createGatewayJobs } from './gateway-jobs.ts';
import { createGrpcJobs } from './grpc-jobs.ts';
import type { JobBackend } from './job-backend.ts';

export const withJobs = (
  options: ClientOptions,
  run: (backend: JobBackend) => Promise<void>,
): Promise<void> => withBackend(options, { grpc: createGrpcJobs, gateway: createGatewayJobs }, run);
