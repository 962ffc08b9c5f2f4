/* Whatever stands on the log. A new machine is a folder of its own and a line here. */

export { jobs } from '../jobs/machine.ts';
export { journal } from '../journal/machine.ts';
export { keys } from '../kv/machine.ts';
export { leases } from '../leases/machine.ts';
export { schedules } from '../schedules/machine.ts';
export { services } from '../services/machine.ts';
