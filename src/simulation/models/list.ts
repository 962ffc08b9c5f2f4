/* The reference models. For a new state machine, write a model and export it here. */

export { authModel } from './auth-model.ts';
export { bullmqModel } from './bullmq-model.ts';
export { customModel } from './custom-model.ts';
export { etcdModel } from './etcd-model.ts';
export { jobsModel } from './jobs-model.ts';
export { journalModel } from './journal-model.ts';
export { keysModel } from './keys-model.ts';
export { leasesModel } from './leases-model.ts';
export { schedulesModel } from './schedules-model.ts';
export { servicesModel } from './services-model.ts';
