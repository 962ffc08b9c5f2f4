/* All groups of routes. The OpenAPI document lists them in the alphabetical order of their names. */

export { accessGroup } from './access.ts';
export { bullmqGroup } from './bullmq.ts';
export { callsGroup } from './calls.ts';
export { clusterGroup } from './cluster.ts';
export { faultsGroup } from './faults.ts';
export { jobsGroup } from './jobs.ts';
export { journalGroup } from './journal.ts';
export { keysGroup } from './keys.ts';
export { leasesGroup } from './leases.ts';
export { locksGroup } from './locks.ts';
export { machinesGroup } from './machines.ts';
export { queuesGroup } from './queues.ts';
export { servicesGroup } from './services.ts';
export { transactionsGroup } from './transactions.ts';
export { workersGroup } from './workers.ts';
