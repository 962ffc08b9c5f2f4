/*
 * The registered state machines. They run in the alphabetical order of these export names, so the
 * names must not change. To add a machine, export it here.
 */

export { auth } from '../auth/machine.ts';
export { bullmq } from '../bullmq/machine.ts';
export { custom } from '../custom/machine.ts';
export { etcd } from '../etcd/machine.ts';
export { jobs } from '../jobs/machine.ts';
export { journal } from '../journal/machine.ts';
export { keys } from '../kv/machine.ts';
export { leases } from '../leases/machine.ts';
export { schedules } from '../schedules/machine.ts';
export { services } from '../services/machine.ts';
