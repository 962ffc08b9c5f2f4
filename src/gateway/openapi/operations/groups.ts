/* All groups of operations. The document lists them in the alphabetical order of their names. */

export { access } from './access.ts';
export { bullmq } from './bullmq.ts';
export { cluster } from './cluster.ts';
export { faults } from './faults.ts';
export { jobs } from './jobs.ts';
export { journal } from './journal.ts';
export { keys } from './keys.ts';
export { leases, locks } from './leases.ts';
export { machines } from './machines.ts';
export { queues } from './queues.ts';
export { services } from './services.ts';
export { transactions } from './transactions.ts';
export { workers } from './workers.ts';
