import type { Cluster } from '../../sdk/jobs/backend/create-backend.ts';
import { type Api, createApiRunner, type LoadRoutes } from '../support/api.ts';
import { Gateway } from '../support/gateway.ts';

export const loadJobRoutes: LoadRoutes = async () => ({
  ...(await import('../../gateway/jobs/routes.ts')),
  ...(await import('../../gateway/bullmq/routes.ts')),
});

export const withJobs = createApiRunner(loadJobRoutes);

export const pageLimit = 1000;

/** Returns the connection for the SDK's `Queue`. */
export const getCluster = ({ target }: Api): Cluster =>
  target instanceof Gateway ? target.createClient() : target.client;
