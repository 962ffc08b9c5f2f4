/* The reference models. For a new state machine, write a model and export it here. */

export { authModel } from './auth/model.ts';
export { bullmqModel } from './bullmq/model.ts';
export { customModel } from './custom/model.ts';
export { etcdModel } from './etcd/model.ts';
export { jobsModel } from './jobs/model.ts';
export { schedulesModel } from './jobs/schedules-model.ts';
export { journalModel } from './journal-model.ts';
export { leasesModel } from './keys/leases-model.ts';
export { keysModel } from './keys/model.ts';
export { servicesModel } from './services/model.ts';
